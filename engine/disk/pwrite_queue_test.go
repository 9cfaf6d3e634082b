package disk

import (
	"io"
	"os"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
)

// fullPipe is a file whose writes block until it is read.
type fullPipe struct {
	File
	in, out *os.File
}

// pipeOffset is the offset with which pwritev2 accepts a pipe.
const pipeOffset = -1

func newFullPipe(t *testing.T) fullPipe {
	out, in, err := os.Pipe()
	must.OK(t, err)
	t.Cleanup(func() { _, _ = in.Close(), out.Close() })
	must.Get(in.Write(make([]byte, must.Get(unix.FcntlInt(in.Fd(), unix.F_GETPIPE_SZ, 0)))))
	return fullPipe{in: in, out: out}
}

func (p fullPipe) Fd() uintptr { return p.in.Fd() }

func (q *pwriteQueue) countThreads() (n int) {
	for slot := range q.threads {
		if q.threads[slot].state.Load() != threadAbsent {
			n++
		}
	}
	return n
}

func TestThreadsFollowTheOperationsInFlight(t *testing.T) {
	const blocked = 40
	q, f := must.Get(newPwriteQueue(64)), writtenFile(t, testDir(t), Alignment)
	defer func() { must.OK(t, q.Close()) }()
	pipe := newFullPipe(t)
	defer func() { _ = pipe.out.Close() }() // after a failure, that ends the writes for which Close waits
	q.linger = 20 * time.Millisecond
	for range blocked {
		must.OK(t, q.Write(pipe, make([]byte, 1024), pipeOffset, false, 1))
	}
	for range 10 {
		must.OK(t, q.Fsync(f, 2))
		must.OK(t, q.Submit())
		if done := await(t, q, 1); len(done) != 1 || done[0] != (Completion{ID: 2}) {
			t.Fatalf("a flush behind %d blocked writes: %+v", blocked, done)
		}
		if n := q.countThreads(); n > blocked+1 {
			t.Fatalf("%d threads for %d operations at a time", n, blocked+1)
		}
	}
	go func() { _, _ = io.Copy(io.Discard, pipe.out) }() // until the pipe is closed
	await(t, q, blocked)
	eventually.True(t, "the idle threads end", func() bool { return q.countThreads() == 0 })
}

func TestAThreadThatIsEndingLosesNoOperation(t *testing.T) {
	q, pipe := must.Get(newPwriteQueue(4)), newFullPipe(t)
	defer func() { must.OK(t, q.Close()) }()
	must.Get(pipe.out.Read(make([]byte, 1<<20)))
	q.linger = 0
	for id := range uint64(2000) {
		must.OK(t, q.Write(pipe, []byte{1}, pipeOffset, false, id))
		must.OK(t, q.Submit())
		if done := await(t, q, 1); len(done) != 1 || done[0] != (Completion{ID: id, N: 1}) {
			t.Fatalf("write %d: %+v", id, done)
		}
	}
	if n := must.Get(pipe.out.Read(make([]byte, 1<<20))); n != 2000 {
		t.Errorf("2,000 writes of one byte have written %d", n)
	}
}
