package replication

import (
	"errors"
	"sync"
	"sync/atomic"

	"millrace/engine"
)

// Before the only other copy of a partition is emptied, the leader checks all of its own log (replica.ErrUnverified). A read that meets
// damage leads to a finding. The follower then keeps its log, from which the leader may heal.

// wholeState says whether a stream has checked all of the leader's log since its last handshake.
type wholeState uint8

const (
	wholeUnchecked wholeState = iota
	wholeChecking
	wholeIntact
)

// wholeVerifier lets the checks of one sender take turns, a megabyte at a time. So they need one buffer and one read in flight, and
// a large log does not hold up the small ones.
type wholeVerifier struct {
	mu      sync.Mutex // held during a read
	v       Verifier
	running atomic.Int32
}

var errAbandoned = errors.New("the stream has ended")

// verifyWhole ends a stream, and checks every batch of the leader's log.
func (s *Sender) verifyWhole(o *followerStream) {
	s.close(o)
	s.setState(o, verifying)
	o.check.whole = wholeChecking
	s.n.o.RunBlocking(func() {
		o.check.err = s.whole.run(o.p.Log(), func() bool { return o.unwanted.Load() || s.n.closing.Load() })
		o.notify(newsVerified)
	})
}

// run checks a log. It blocks on the device.
func (w *wholeVerifier) run(l *engine.Log, abandoned func() bool) (err error) {
	w.running.Add(1)
	for at, end := l.LocalStart(), l.AppendedEnd(); at < end && err == nil; {
		w.mu.Lock()
		if err = errAbandoned; !abandoned() {
			at, err = w.v.Next(l, at, end)
		}
		w.mu.Unlock()
	}
	if w.running.Add(-1) == 0 {
		w.mu.Lock()
		w.v = Verifier{} // frees the buffer
		w.mu.Unlock()
	}
	return err
}
