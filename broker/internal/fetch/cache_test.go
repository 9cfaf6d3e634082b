package fetch

import (
	"testing"
	"time"

	"millrace/broker/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Consumers that were killed leave their sessions behind.
func TestForgottenFetchSessionsMakeRoomForPartitions(t *testing.T) {
	now := time.Unix(1e9, 0)
	c := newSessionCache(100, 30, func() time.Time { return now }, nil)
	open := func(partitions int32) int32 {
		r := new(fetchRequest)
		for i := range partitions {
			r.parts = append(r.parts, visit{entry: &entry{Place: Place{Topic: "t", Partition: i}}})
		}
		c.create(r)
		c.finish(r)
		return r.sid
	}
	for range 2 {
		if open(10) == 0 {
			t.Fatal("no session although there is room")
		}
	}
	if open(20) != 0 {
		t.Error("a session in use was taken away")
	}
	now = now.Add(evictAfter)
	if open(31) != 0 || c.sessions != 2 {
		t.Error("a session that can never fit took the others' places")
	}
	if open(20) == 0 || c.parts != 30 {
		t.Errorf("no session after the others were forgotten: %d partitions are counted", c.parts)
	}
}

// parsed returns a request of a session for some partitions of a topic, as Handle passes it to the cache.
func parsed(id, epoch int32, partitions ...int32) (*fetchRequest, *wire.FetchReader) {
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.SessionID, req.SessionEpoch = 12, id, epoch
	req.Topics = []kmsg.FetchRequestTopic{{Topic: "t"}}
	for _, p := range partitions {
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, kmsg.FetchRequestTopicPartition{Partition: p})
	}
	r, in := newFetchRequest(), new(wire.FetchReader)
	r.h, _ = in.Reset(req.AppendTo(nil), req.Version)
	return r, in
}

func TestAnIncrementalFetchTakesOnlyTheLockOfItsSession(t *testing.T) {
	c := newSessionCache(100, 30, time.Now, func(name []byte) string { return string(name) })
	first, in := parsed(0, 0, 0, 1)
	c.open(first, in)
	c.finish(first)
	c.mu.Lock()
	next, in := parsed(first.sid, 1, 1)
	if code := c.open(next, in); code != 0 {
		t.Errorf("error %d", code)
	}
	c.finish(next)
	c.mu.Unlock()
	if c.remove(first.sid); c.resize(first.session, 1) || c.sessions != 0 || c.parts != 0 {
		t.Errorf("a session that was dropped still grows: %d sessions have %d partitions", c.sessions, c.parts)
	}
}
