package replication

import (
	"errors"
	"fmt"

	"millrace/engine"
	"millrace/engine/batch"
)

// ownCheck is the state of a stream's reads of the leader's own log.
type ownCheck struct {
	err   error // outcome of the last one; RunBlocking sets it before newsVerified
	whole wholeState
}

// verify ends a stream whose follower received corrupt batches, and reads the leader's own copy of the records in
// flight.
func (s *Sender) verify(o *followerStream) {
	from, to, l := o.received, o.next, o.p.Log()
	s.close(o)
	s.setState(o, verifying)
	s.n.o.RunBlocking(func() {
		o.check.err = locateDamage(l, from, to)
		o.notify(newsVerified)
	})
}

// onVerified continues a stream after the leader's records were read again.
func (s *Sender) onVerified(o *followerStream) {
	err := o.check.err
	o.check.err = nil
	switch {
	case o.check.whole == wholeChecking && err != nil:
		o.check.whole = wholeUnchecked
		s.backOff(o, fmt.Errorf("the follower must copy the partition again, and keeps its log because the leader cannot read its own: %w", err))
	case o.check.whole == wholeChecking:
		o.check.whole = wholeIntact
		s.reopen(o)
	case errors.Is(err, errInMemory) && o.p.Damaged(err):
		s.setState(o, parked) // until Lead or Resign
	case err != nil:
		s.backOff(o, fmt.Errorf("reading records that a follower found corrupt: %w", err))
	default:
		if o.corrupt++; o.corrupt > maxResends {
			s.backOff(o, fmt.Errorf("the follower received corrupt batches %d times, but the leader's records are good", o.corrupt))
			return
		}
		o.checkNext = true // under the frame's checksum, so that damage on the way ends the connection
		s.reopen(o)
	}
}

// reopen opens a stream that is closed, now or with the next connection.
func (s *Sender) reopen(o *followerStream) {
	if s.connected {
		s.open(o)
	} else {
		s.setState(o, idle)
	}
}

// errInMemory marks damage that no healing of a segment would remove.
var errInMemory = errors.New("the damage is in memory, and not in a segment")

// locateDamage is verifyLog, and adds errInMemory if the device does not have the damage.
func locateDamage(l *engine.Log, from, to int64) error {
	found := verifyLog(l, from, to)
	if !errors.As(found, new(*engine.CorruptionError)) {
		return found
	}
	for at := max(from, l.LocalStart()); at < to; {
		v, err := l.Verify(at, to, frameBytes)
		if err != nil || len(v.Damage) > 0 {
			return found
		}
		at = v.Next
	}
	if found = verifyLog(l, from, to); !errors.As(found, new(*engine.CorruptionError)) {
		return found // it was healed meanwhile
	}
	return fmt.Errorf("%w: %w", errInMemory, found)
}

// verifyLog checks every batch of a log in [from, to). It blocks on files.
func verifyLog(l *engine.Log, from, to int64) (err error) {
	for v := (Verifier{}); from < to && err == nil; {
		from, err = v.Next(l, from, to)
	}
	return err
}

// Verifier checks every batch of logs. It blocks on files.
type Verifier struct {
	spans []engine.Span
	buf   []byte
}

// Next checks about a megabyte from an offset on, below to, and returns where to continue. An engine.CorruptionError
// names the damage.
func (v *Verifier) Next(l *engine.Log, from, to int64) (next int64, err error) {
	from = max(from, l.LocalStart())
	var info engine.ReadInfo
	v.spans, info, err = l.Read(engine.ReadRequest{Offset: from, UpTo: to, MaxBytes: frameBytes, MinOne: true, MayBlock: true, Checked: true}, v.spans[:0])
	if err != nil {
		return from, err
	}
	if len(v.spans) == 0 {
		return to, nil
	}
	if v.buf, err = take(v.buf[:0], v.spans); err != nil {
		return from, err
	}
	for at, rest := from, v.buf; len(rest) > 0; {
		var h batch.Header
		n, err := batch.PeekSize(rest)
		if err == nil && n > len(rest) {
			err = batch.ErrShort
		}
		if err == nil {
			h, err = batch.Validate(rest[:n])
		}
		if err != nil {
			return from, l.Corrupt(at, err)
		}
		at, rest = h.NextOffset(), rest[n:]
	}
	return info.NextOffset, nil
}
