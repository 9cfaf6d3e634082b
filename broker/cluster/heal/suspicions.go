package heal

import (
	"maps"
	"sync"
	"time"

	"millrace/engine"
	"millrace/engine/dirs"
)

// span is the offsets [From, To) of a partition.
type span struct {
	Key      dirs.Key
	From, To int64
}

// suspicion is a span that may be damaged.
type suspicion struct {
	span
	next  int64 // it is verified below this offset
	known bool  // it comes from the file
	took  time.Duration
	// marked: the engine has marked the span's segment as incomplete, and no damage has shown in it so far.
	marked bool
}

const (
	// suspicionsMax bounds the spans that Suspect remembers. A reader that is stuck reports its span again.
	suspicionsMax = 4096
	// A span is not verified again for quietMin, and effortFactor times as long as that took.
	quietMin     = 2 * time.Second
	effortFactor = 10
)

// suspicions is the queue of spans to verify. They take turns, so that a long one does not hold up the others.
type suspicions struct {
	mu    sync.Mutex
	queue []suspicion
	quiet map[span]time.Time // until when a span is ignored; zero while it is in the queue
}

// Suspect is engine.Options.Suspect.
func (h *Healer) Suspect(l *engine.Log, from, to int64, _ error) {
	s, at := &h.suspicions, span{dirs.KeyOf(l), from, max(to, from+1)}
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, ignored := s.quiet[at]; ignored || len(s.quiet) >= suspicionsMax {
		return
	}
	if s.quiet == nil {
		s.quiet = map[span]time.Time{}
	}
	s.queue, s.quiet[at] = append(s.queue, suspicion{span: at, next: from}), time.Time{}
}

func (s *suspicions) push(next suspicion) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.queue = append(s.queue, next)
}

// first returns the head of the queue, which stays there until settle.
func (s *suspicions) first(now time.Time) (head suspicion, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.quiet, func(_ span, until time.Time) bool { return !until.IsZero() && now.After(until) })
	if len(s.queue) == 0 {
		return head, false
	}
	return s.queue[0], true
}

// settle removes the head of the queue, and appends what is left of it.
func (s *suspicions) settle(head suspicion, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.queue = s.queue[1:]; head.next < head.To {
		s.queue = append(s.queue, head)
	} else if _, reported := s.quiet[head.span]; reported {
		s.quiet[head.span] = now.Add(quietMin + effortFactor*head.took)
	}
}

// unconfirmed returns the spans from the file that still wait.
func (s *suspicions) unconfirmed() (spans []span) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, waiting := range s.queue {
		if waiting.known {
			spans = append(spans, waiting.span)
		}
	}
	return spans
}

// confirmNext verifies one step of the first suspicion, and reports whether there was one.
func (h *Healer) confirmNext() bool {
	began := h.o.Now()
	s, ok := h.suspicions.first(began)
	if !ok {
		return false
	}
	v, err := engine.Verified{}, dirs.ErrOffline
	if p := h.partition(s.Key); p != nil {
		v, err = h.verify(p, s.next, s.To, s.known)
		if s.marked = s.marked && len(v.Damage) == 0; s.marked && err == nil && v.Next >= s.To {
			err = p.Log().Heal(s.From, nil, nil) // needs no other copy, and removes the mark
		}
	}
	if s.next = v.Next; err != nil {
		if s.next = s.To; h.o.Dirs.Has(s.Key) {
			h.recheckAtStart(s.span)
		}
	}
	s.took += h.o.Now().Sub(began)
	h.suspicions.settle(s, h.o.Now())
	return true
}
