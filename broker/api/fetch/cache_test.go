package fetch

import (
	"testing"
	"time"

	"millrace/broker/protocol/errcode"
	"millrace/broker/protocol/wire"
)

// testCache is a sessionCache with a clock that the test moves.
type testCache struct {
	*sessionCache
	time    time.Time
	version int16 // of the requests
}

func newTestCache(slots, partsMax int) *testCache {
	c := &testCache{time: time.Unix(1e9, 0), version: 12}
	c.sessionCache = newSessionCache(slots, partsMax, func() time.Time { return c.time }, func(name []byte) string { return string(name) })
	return c
}

// call passes a request through the cache, and returns the session's id and the error code.
func (c *testCache) call(id, epoch int32, positions ...position) (int32, int16) {
	req := newRequest(positions...)
	req.SessionID, req.SessionEpoch, req.Version = id, epoch, c.version
	r, in := newFetchRequest(), new(wire.FetchReader)
	r.h, _ = in.Reset(req.AppendTo(nil), req.Version)
	r.client, r.terms.version = new(Client), req.Version
	code := c.open(r, in)
	if r.session != nil {
		r.session.finish(r)
	}
	return r.sid, code
}

// begin asks for a session, and returns its id or 0.
func (c *testCache) begin(partitions int32) int32 {
	id, _ := c.call(0, 0, starts(partitions)...)
	return id
}

func TestASessionStaysWithNamesOrWithIDs(t *testing.T) {
	for _, v := range []struct{ first, next, want int16 }{
		{12, 13, errcode.FetchSessionTopicIDError}, {17, 12, errcode.FetchSessionTopicIDError}, {11, 12, errcode.None}, {17, 13, errcode.None},
	} {
		c := newTestCache(1, 10)
		c.version = v.first
		id := c.begin(2)
		c.version = v.next
		if _, code := c.call(id, 1, starts(1)...); code != v.want || c.parts != 2 {
			t.Errorf("%+v: code %d, and %d partitions", v, code, c.parts)
		}
	}
}

// Consumers that were killed leave their sessions behind.
func TestForgottenSessionsMakeRoomForPartitions(t *testing.T) {
	c := newTestCache(100, 30)
	for range 2 {
		if c.begin(10) == 0 {
			t.Fatal("no session although there is room")
		}
	}
	if c.begin(20) != 0 {
		t.Error("a session in use was taken away")
	}
	c.time = c.time.Add(evictAfter)
	if c.begin(31) != 0 || c.sessions != 2 {
		t.Error("a session that can never fit took the others' places")
	}
	if c.begin(20) == 0 || c.parts != 30 {
		t.Errorf("no session after the others were forgotten: %d partitions are counted", c.parts)
	}
}

func TestAFullCacheIsSearchedOnlyWhenASessionCanBeEvicted(t *testing.T) {
	c := newTestCache(3, 100)
	var ids []int32
	for range 3 {
		ids, c.time = append(ids, c.begin(1)), c.time.Add(time.Second)
	}
	c.begin(1)
	c.byID.Store(int32(0), "a search would panic here")
	if c.time = c.time.Add(evictAfter - 4*time.Second); c.begin(1) != 0 {
		t.Error("a session was evicted too early")
	}
	c.byID.Delete(int32(0))
	if c.time = c.time.Add(time.Hour); c.begin(1) == 0 || c.find(ids[0]) != nil {
		t.Error("the oldest session was not evicted")
	}
	c.call(ids[1], 1)
	if c.begin(1) == 0 || c.find(ids[1]) == nil || c.find(ids[2]) != nil {
		t.Error("the wrong session was evicted after the second had come back")
	}
}

func TestAnIncrementalFetchTakesOnlyTheLocksOfItsSession(t *testing.T) {
	c := newTestCache(100, 30)
	id := c.begin(2)
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, code := c.call(id, 1, starts(1)...); code != errcode.None {
		t.Errorf("error %d", code)
	}
}

func TestADroppedSessionDoesNotGrow(t *testing.T) {
	c := newTestCache(100, 30)
	s := c.find(c.begin(2))
	if c.remove(s.id); c.resize(s, 1) || c.sessions != 0 || c.parts != 0 {
		t.Errorf("%d sessions have %d partitions", c.sessions, c.parts)
	}
}

func TestASessionHasAPartitionOnceThatWasListedTwice(t *testing.T) {
	c, twice := newTestCache(100, 30), append(starts(1), starts(1)...)
	twice[1].offset = 5
	id, _ := c.call(0, 0, twice...)
	if s := c.find(id); len(s.entries) != 1 || s.entries[0].offset != 5 || c.parts != 1 {
		t.Errorf("%d entries at offset %d, and %d are counted", len(s.entries), s.entries[0].offset, c.parts)
	}
}
