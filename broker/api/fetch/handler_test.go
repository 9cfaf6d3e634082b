package fetch

import (
	"encoding/binary"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	"millrace/engine/producer"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// openSession begins a session, and returns a function that makes its next request.
func (c *conn) openSession(positions []position) (next func(...position) *kmsg.FetchRequest) {
	first := newRequest(positions...)
	first.SessionEpoch, first.MaxBytes = 0, 0
	id, epoch := c.fetch(first).SessionID, int32(0)
	return func(changed ...position) *kmsg.FetchRequest {
		epoch++
		req := newRequest(changed...)
		req.SessionID, req.SessionEpoch = id, epoch
		return req
	}
}

func TestASessionReadsOnlyWhatHasChanged(t *testing.T) {
	w := newWorld(t, 1000)
	w.create("t", 100, self)
	c, all := w.dial(), starts(100)
	next := c.openSession(all)
	if c.fetch(next()); c.visited != 0 {
		t.Errorf("%d partitions were read, although none has changed", c.visited)
	}
	c.send(next())
	w.append(w.set.Get("t", 7), 10, nil)
	if c.awaitWake("a record"); c.visited != 1 || len(results(c.receive())[all[7].Place].RecordBatches) == 0 {
		t.Errorf("%d partitions were read for one record: %+v", c.visited, c.receive())
	}
	all[7].offset++
	c.fetch(next(all[7]))
	if c.fetch(next()); c.visited != 0 {
		t.Errorf("%d partitions were read after the client had the record", c.visited)
	}
}

// The engine's thread marks while the requests read, register and begin to wait.
func TestNoMarkOfAnotherThreadIsLost(t *testing.T) {
	const partitions = 50
	w := newWorld(t, 1000)
	w.create("t", partitions, self)
	member, other, all := w.dial(), w.dial(), starts(partitions)
	next, moved := member.openSession(all), []position(nil)
	for i := range int32(200) {
		at := &all[i*7%partitions]
		incremental, full := next(moved...), newRequest(all...)
		w.beginAppend(w.set.Get("t", at.Partition), 10, nil)
		other.send(full)
		member.send(incremental)
		for _, c := range []*conn{member, other} {
			if c.awaitWake("a record"); len(results(c.receive())[at.Place].RecordBatches) == 0 {
				t.Fatalf("record %d is missing", i)
			}
		}
		at.offset++
		moved = []position{*at}
	}
}

func TestWhatHasEndedLeavesItsPartitions(t *testing.T) {
	w := newWorld(t, 3)
	w.create("t", 4, self)
	for name, end := range map[string]func(*kmsg.FetchRequest){
		"closed":    func(req *kmsg.FetchRequest) { req.SessionEpoch = -1 },
		"too large": func(req *kmsg.FetchRequest) { req.Topics = newRequest(starts(4)...).Topics },
		"forgotten": func(req *kmsg.FetchRequest) {
			req.ForgottenTopics = []kmsg.FetchRequestForgottenTopic{{Topic: "t", Partitions: []int32{0}}}
		},
	} {
		c := w.dial()
		req := c.openSession(starts(1))()
		s := w.handler.sessions.find(req.SessionID)
		end(req)
		c.fetch(req)
		if w.set.Get("t", 0).WakeWatchers(); s.marks.first != nil || len(s.entries) > 0 {
			t.Errorf("%s: the session is still marked, or has entries", name)
		}
		w.handler.sessions.remove(s.id)
	}
}

func TestRecordsBehindAnOpenTransactionWakeNoConsumerOfCommittedRecords(t *testing.T) {
	w := newWorld(t, 1000)
	w.create("t", 1, self)
	c, req, p := w.dial(), newRequest(starts(1)...), w.set.Get("t", 0)
	w.append(p, 10, &producer.Transaction{ProducerID: 1, Start: 1})
	req.IsolationLevel = 1
	c.send(req)
	if w.append(p, 10, nil); c.finished || len(c.tasks) > 0 {
		t.Error("the request was woken")
	}
	if hw := c.receive().Topics[0].Partitions[0].HighWatermark; hw != 2 {
		t.Errorf("the response has the high watermark %d", hw)
	}
}

func TestARequestWithoutRoomToWaitPausesItsConnection(t *testing.T) {
	w := newWorld(t, 30)
	w.create("t", 20, self)
	first, second, member, req := w.dial(), w.dial(), w.dial(), newRequest(starts(20)...)
	next := member.openSession(starts(20))
	first.send(req)
	for wait, want := range map[int32]time.Duration{0: 0, 100: 100 * time.Millisecond, 60_000: pauseMax} {
		req.MaxWaitMillis = wait
		if second.send(req); !second.finished || second.paused != want {
			t.Errorf("max.wait of %d ms: response %t, and a pause of %v", wait, second.finished, second.paused)
		}
	}
	if n := strings.Count(w.log.String(), "too many partitions"); n != 1 {
		t.Errorf("%d warnings: %s", n, &w.log)
	}
	if member.send(next()); member.finished {
		t.Error("an idle session needs room to wait")
	}
	first.expire()
	req.MaxWaitMillis = 100
	if second.send(req); second.finished || first.paused != 0 {
		t.Error("there is room, but a request does not wait or a connection is paused")
	}
}

// Each partition gets three batches between two requests, and a response has room for seven.
func TestAllPartitionsShareACrampedResponse(t *testing.T) {
	for _, session := range []bool{false, true} {
		const partitions, rounds, batchBytes = 5, 20, 1000
		w := newWorld(t, 1000)
		w.create("t", partitions, self)
		c, all, next := w.dial(), starts(partitions), newRequest
		if c.room = 7*(batchBytes+100) - 1; session {
			next = c.openSession(all)
		}
		for range rounds {
			for i := range int32(3 * partitions) {
				w.append(w.set.Get("t", i%partitions), batchBytes, nil)
			}
			for i := range all {
				all[i].maxBytes = 3 * (batchBytes + 100)
			}
			resp := c.fetch(next(all...))
			if order := resp.Topics[0].Partitions; !session && !slices.IsSortedFunc(order, func(a, b kmsg.FetchResponseTopicPartition) int { return int(a.Partition - b.Partition) }) {
				t.Fatalf("the response is not in the order of the request: %+v", order)
			}
			for at, p := range results(resp) {
				all[at.Partition].offset = nextOffset(all[at.Partition].offset, p.RecordBatches)
			}
		}
		for _, at := range all {
			if at.offset < rounds {
				t.Errorf("session %t: partition %d got %d of %d batches", session, at.Partition, at.offset, 7*rounds)
			}
		}
	}
}

// KIP-74 lets the client choose which partitions fill its own limit.
func TestTheClientsOwnLimitIsFilledInItsOrder(t *testing.T) {
	w := newWorld(t, 1000)
	w.create("t", 2, self)
	for i := range int32(2) {
		w.append(w.set.Get("t", i), 10, nil)
	}
	c, req := w.dial(), newRequest(starts(2)...)
	req.MaxBytes = 1
	for range 2 {
		if got := c.fetch(req).Topics[0].Partitions; len(got[0].RecordBatches) == 0 || len(got[1].RecordBatches) > 0 {
			t.Errorf("the records are not those of the first partition: %+v", got)
		}
	}
}

func TestATailFetchAllocatesNothing(t *testing.T) {
	if info, _ := debug.ReadBuildInfo(); slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"}) {
		t.Skip("the race detector allocates")
	}
	w := newWorld(t, 1000)
	w.create("t", 10, self)
	p := w.set.Get("t", 0)
	w.append(p, 10, nil)
	c := w.dial()
	for _, req := range []*kmsg.FetchRequest{newRequest(starts(10)...), c.openSession(starts(10))(starts(1)...)} {
		req.MinBytes = 1 << 20
		body := req.AppendTo(nil)
		const epochAt = 21
		n := testing.AllocsPerRun(100, func() {
			c.sendBytes(body, req.Version)
			p.WakeWatchers()
			c.expire()
			if req.SessionID != 0 {
				req.SessionEpoch++
				binary.BigEndian.PutUint32(body[epochAt:], uint32(req.SessionEpoch))
			}
		})
		if resp := c.receive(); n > 0 || len(resp.Topics) == 0 {
			t.Errorf("session %d: %v allocations for a request, whose response is %+v", req.SessionID, n, resp)
		}
	}
}
