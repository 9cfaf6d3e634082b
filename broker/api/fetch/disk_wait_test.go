package fetch

import (
	"testing"

	"millrace/broker/protocol/errcode"
	"millrace/broker/replica"
	"millrace/engine/batch"
	"millrace/engine/dirs"
	"millrace/internal/testkit/must"
)

// heldRead is a read that the test runs itself.
type heldRead struct {
	lane dirs.Lane
	run  func()
}

// hold makes the disk of a world serve nothing until the end of a test, except by conn.serve.
func (w *world) hold(t *testing.T) {
	w.holds = true
	t.Cleanup(func() { w.holds, w.held = false, nil })
}

// serve runs the one read that is held, and what follows on the event loop. It returns the read's lane.
func (c *conn) serve() dirs.Lane {
	w := c.w
	if len(w.held) != 1 {
		w.t.Fatalf("%d reads are queued, want one", len(w.held))
	}
	read := w.held[0]
	w.held = nil
	read.run()
	(<-c.tasks).Run()
	return read.lane
}

// pass runs the timers of After.
func (c *conn) pass() {
	timers := c.timers
	c.timers = nil
	for _, t := range timers {
		t.Run()
	}
}

// bytesOf returns the bytes of records that the response has for a partition.
func (c *conn) bytesOf(at position) int {
	if !c.finished {
		c.w.t.Fatal("the request still waits")
	}
	return len(results(c.receive())[at.Place].RecordBatches)
}

func TestWaitsForADisk(t *testing.T) {
	w, backlog := keptWorld(t)
	w.create("recent", 1, self)
	w.append(w.set.Get("recent", 0), 100, nil)
	cold, recent := backlog[0], position{Place: Place{Topic: "recent"}, leaderEpoch: replica.NoEpoch, maxBytes: 1 << 20}
	// outlasted returns a connection whose first request has ended before its read.
	outlasted := func(t *testing.T) *conn {
		w.hold(t)
		c := w.dial()
		c.send(newRequest(cold, recent))
		if c.pass(); c.bytesOf(cold) != 0 || c.bytesOf(recent) == 0 {
			t.Fatal("the response lacks the records in memory")
		}
		return c
	}

	t.Run("a quick disk is in the same response as the memory", func(t *testing.T) {
		w.hold(t)
		c := w.dial()
		c.send(newRequest(recent, cold))
		if c.serve(); c.bytesOf(cold) == 0 || c.bytesOf(recent) == 0 {
			t.Error("the response lacks a partition")
		}
	})

	t.Run("later requests neither wait for a late read nor repeat it", func(t *testing.T) {
		c := outlasted(t)
		if c.send(newRequest(cold, recent)); c.bytesOf(recent) == 0 {
			t.Fatal("the response lacks the records in memory")
		}
		c.serve()
		if c.send(newRequest(cold, recent)); c.bytesOf(cold) == 0 || len(w.held)+len(c.client.reads) > 0 {
			t.Errorf("%d bytes, and %d further reads", c.bytesOf(cold), len(w.held))
		}
	})

	t.Run("max.wait ends the wait, and the next request goes on with it", func(t *testing.T) {
		w.hold(t)
		c := w.dial()
		c.send(newRequest(cold))
		c.pass()
		if w.append(w.set.Get("t", 0), 100, nil); len(c.tasks) > 0 {
			t.Error("a new record has woken a consumer that has old ones left")
		}
		if got := results(c.receive())[cold.Place]; got.ErrorCode != errcode.None || len(got.RecordBatches) > 0 {
			t.Fatalf("error %d, and %d bytes", got.ErrorCode, len(got.RecordBatches))
		}
		c.send(newRequest(cold))
		if c.serve(); c.bytesOf(cold) == 0 {
			t.Error("the response lacks the records")
		}
	})

	t.Run("a late read serves only a request that asks for the same", func(t *testing.T) {
		further, smaller := cold, cold
		further.offset, smaller.maxBytes = cold.offset+1, 1
		for _, at := range []position{further, smaller} {
			c := outlasted(t)
			c.serve()
			c.send(newRequest(at))
			c.serve()
			if got := results(c.receive())[at.Place].RecordBatches; firstOffset(got) != at.offset || at == smaller && nextOffset(0, got) != at.offset+1 {
				t.Errorf("%+v has got the offsets %d to %d", at, firstOffset(got), nextOffset(0, got))
			}
		}
	})

	t.Run("a late read gives nothing to a client that has lost its right", func(t *testing.T) {
		c := outlasted(t)
		c.serve()
		w.denied = "t"
		defer func() { w.denied = "" }()
		if got := results(c.fetch(newRequest(cold)))[cold.Place]; got.ErrorCode != errcode.TopicAuthorizationFailed || len(got.RecordBatches) > 0 {
			t.Errorf("error %d, and %d bytes", got.ErrorCode, len(got.RecordBatches))
		}
	})

	t.Run("a client that comes too late loses the records, but not its turn", func(t *testing.T) {
		c := outlasted(t)
		read := c.client.reads[0]
		c.serve()
		if c.pass(); len(c.client.reads) > 0 || read.parts[0].spans != nil {
			t.Fatal("the records are still held")
		}
		c.send(newRequest(cold, recent))
		if lane := c.serve(); lane != dirs.Recent || c.bytesOf(cold) == 0 {
			t.Errorf("%d bytes through lane %d", c.bytesOf(cold), lane)
		}
	})

	t.Run("a consumer that has kept up does not queue behind backlogs", func(t *testing.T) {
		w.hold(t)
		c := w.dial()
		c.fetch(newRequest(recent))
		for _, want := range []dirs.Lane{dirs.Recent, dirs.Backlog} {
			c.send(newRequest(cold))
			if lane := c.serve(); lane != want {
				t.Errorf("lane %d, want %d", lane, want)
			}
		}
	})

	t.Run("the read of a closed connection releases its records", func(t *testing.T) {
		c := outlasted(t)
		read := c.client.reads[0]
		c.client.Close()
		if c.serve(); read.parts[0].found.Bytes == 0 || read.parts[0].spans != nil {
			t.Errorf("%d bytes were read, and %d spans are held", read.parts[0].found.Bytes, len(read.parts[0].spans))
		}
	})
}

func firstOffset(batches []byte) int64 { return must.Get(batch.ParseHeader(batches)).BaseOffset }
