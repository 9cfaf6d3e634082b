package broker

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Consumers that were killed leave their sessions behind.
func TestForgottenFetchSessionsMakeRoomForPartitions(t *testing.T) {
	now := time.Unix(1e9, 0)
	c := newFetchSessions(100, 30, func() time.Time { return now }, nil)
	open := func(partitions int32) int32 {
		r := new(fetchRequest)
		for i := range partitions {
			r.parts = append(r.parts, fetchPart{sessionPart: &sessionPart{topic: "t", partition: i}})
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
	now = now.Add(fetchSessionEvictAfter)
	if open(31) != 0 || c.count() != 2 {
		t.Error("a session that can never fit took the others' places")
	}
	if open(20) == 0 || c.parts != 30 {
		t.Errorf("no session after the others were forgotten: %d partitions are counted", c.parts)
	}
}

// The first responses are full, so only the front of the session is read. No response may have less than fits all the
// same, and a record in a partition that had none must arrive too.
func TestALargeSessionWithABacklogIsReadFromItsFront(t *testing.T) {
	const partitions, each = 2 * fetchFrontMin, 8
	b, _ := startBroker(t, t.TempDir())
	mustCreate(t, client(t, b), "t", partitions)
	c, records := dialRaw(t, b), batchOf(100)
	produce := func(to ...int32) {
		req := produceOf("t", 1, records)
		req.Topics[0].Partitions = nil
		for _, p := range to {
			req.Topics[0].Partitions = append(req.Topics[0].Partitions, kmsg.ProduceRequestTopicPartition{Partition: p, Records: records})
		}
		c.produce(req)
	}
	var all, backlog []int32
	for p := range int32(partitions) {
		if all = append(all, p); p%4 != 0 {
			backlog = append(backlog, p)
		}
	}
	produce(backlog...)
	req := fetchOf(12, "t", all...)
	req.SessionEpoch, req.MaxBytes = 0, int32(each*len(records)+1)
	offsets := map[int32]int64{}
	fetch := func() (batches, answered int) {
		resp := c.fetch(req, clientPatience)
		var served []int32
		for _, topic := range resp.Topics {
			for _, p := range topic.Partitions {
				if answered++; len(p.RecordBatches) > 0 {
					n := len(p.RecordBatches) / len(records)
					served, batches = append(served, p.Partition), batches+n
					offsets[p.Partition] += int64(n)
				}
			}
		}
		req.SessionID, req.SessionEpoch, req.Topics = resp.SessionID, req.SessionEpoch+1, fetchOf(12, "t", served...).Topics
		for i, p := range served {
			req.Topics[0].Partitions[i].FetchOffset = offsets[p]
		}
		return batches, answered
	}
	fetch()
	produce(backlog...)
	if _, answered := fetch(); answered != fetchFrontMin {
		t.Errorf("the response has the new high watermark of %d partitions, want only those of the front", answered)
	}
	produce(0)
	for left := 2*len(backlog) + 1 - 2*each; left > 0; {
		batches, _ := fetch()
		if batches != min(left, each) {
			t.Fatalf("a response has %d batches, and %d were left", batches, left)
		}
		left -= batches
	}
	if offsets[0] != 1 || len(offsets) != len(backlog)+1 {
		t.Errorf("records of %d partitions have arrived, %d of the first", len(offsets), offsets[0])
	}
}

func TestAnIncrementalFetchTakesOnlyTheLockOfItsSession(t *testing.T) {
	b, _ := startBroker(t, t.TempDir())
	mustCreate(t, client(t, b), "t", 3)
	c, req := dialRaw(t, b), fetchOf(12, "t", 0, 1)
	req.SessionEpoch, req.MaxWaitMillis = 0, 0
	fetch := func(partitions ...int32) {
		t.Helper()
		req.Topics = fetchOf(12, "t", partitions...).Topics
		resp := c.fetch(req, clientPatience)
		if resp.ErrorCode != 0 || resp.SessionID == 0 {
			t.Fatalf("error %d, session %d", resp.ErrorCode, resp.SessionID)
		}
		req.SessionID, req.SessionEpoch = resp.SessionID, req.SessionEpoch+1
	}
	counted := func(want int) {
		t.Helper()
		b.sessions.mu.Lock()
		defer b.sessions.mu.Unlock()
		if b.sessions.parts != want {
			t.Errorf("%d partitions are counted, want %d", b.sessions.parts, want)
		}
	}
	fetch(0, 1)
	func() {
		b.sessions.mu.Lock()
		defer b.sessions.mu.Unlock()
		fetch(1)
		fetch()
	}()
	fetch(2)
	counted(3)
	req.ForgottenTopics = []kmsg.FetchRequestForgottenTopic{{Topic: "t", Partitions: []int32{0, 2}}}
	fetch()
	counted(1)
	s := b.sessions.find(req.SessionID)
	if b.sessions.remove(s.id); b.sessions.resize(s, 1) || b.sessions.count() != 0 {
		t.Error("a session that was dropped still grows")
	}
	counted(0)
}
