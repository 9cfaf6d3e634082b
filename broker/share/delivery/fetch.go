package delivery

import (
	"sync"

	"millrace/broker/config"
	"millrace/broker/errcode"
	"millrace/broker/share"
)

// Fetch acquires the records for one ShareFetch request. The first Take tries the partitions of the session in turn, from
// where the last request ended, until it has enough. It watches those that it finds empty, and later calls try only the
// ones that have changed.
type Fetch struct {
	of     *Shares
	member share.Member
	conn   uint64
	round  share.Round

	opens    bool
	replaced []share.Place // partitions of the member's earlier session, if the request opens one

	tried   bool     // Take was called
	watches []*watch // for End
	wake    chan struct{}

	mu      sync.Mutex // guards changed and each watch.listed
	changed []*watch
}

// watch is a Fetch's wait for one partition. It implements replica.ProgressWaiter.
type watch struct {
	f      *Fetch
	index  int // in the partitions of the round
	q      *Queue
	listed bool // it is in Fetch.changed
}

// Taken is the outcome of a Fetch in one partition: records, or an error.
type Taken struct {
	share.Place
	Code    int16
	Records []byte
	Ranges  []share.Range
}

// Fetch checks the session of a ShareFetch. It must be called in the order of the requests. conn is the id of the member's
// connection. If there is no error, the caller must call Begin next.
func (s *Shares) Fetch(m share.Member, conn uint64, epoch int32, add, forget []share.Place) (*Fetch, int16) {
	f := &Fetch{of: s, member: m, conn: conn, opens: epoch == share.Opens, wake: make(chan struct{}, 1)}
	if f.opens {
		s.mu.Lock()
		f.replaced = s.sessions.Close(m)
		s.mu.Unlock()
		s.reload(m.Group)
	}
	var code int16
	s.mu.Lock()
	f.round, code = s.sessions.Fetch(m, conn, epoch, add, forget)
	s.mu.Unlock()
	if code != errcode.None {
		if len(f.replaced) > 0 {
			s.o.Go(func() { f.releaseUnlessReopened(f.replaced) })
		}
		return nil, code
	}
	return f, errcode.None
}

// Begin releases the records of the member's earlier session if the request has opened a new one. It takes as long as
// Shares.Close.
func (f *Fetch) Begin() {
	if f.opens {
		f.of.release(f.member, func() []share.Place { return f.replaced })
	}
}

// Places returns the partitions of the session. The caller must not change them.
func (f *Fetch) Places() []share.Place { return f.round.Places }

// Take acquires available records. allowed returns the error code for a topic that the member may not read. If Take
// returns nothing, it may be called again after Changed. Otherwise the request must be answered.
func (f *Fetch) Take(want Want, allowed func(topic [16]byte) int16) []Taken {
	t := taking{Fetch: f, want: want, allowed: allowed, own: f.of.o.Settings(f.member.Group), served: -1}
	if f.tried {
		for _, w := range f.takeChanged() {
			t.try(w.index, w)
		}
	} else {
		f.tried = true
		for i, n := 0, len(f.round.Places); i < n && !t.full(); i++ {
			t.try((f.round.First+i)%n, nil)
		}
	}
	if t.served >= 0 {
		f.of.mu.Lock()
		f.of.sessions.Served(f.member, t.served)
		f.of.mu.Unlock()
	}
	return t.taken
}

// Changed receives a value when another Take may find records.
func (f *Fetch) Changed() <-chan struct{} { return f.wake }

// End stops watching the partitions. It must be called after the last Take.
func (f *Fetch) End() {
	for _, w := range f.watches {
		w.q.unwatch(w)
	}
}

// Undelivered is like Shares.Lost, for a request that may have acquired records after its connection ended.
func (f *Fetch) Undelivered() {
	f.of.Lost(f.member, f.conn)
	f.releaseUnlessReopened(f.round.Places)
}

// releaseUnlessReopened releases the member's records in some partitions, unless it has a session again.
func (f *Fetch) releaseUnlessReopened(places []share.Place) {
	f.of.release(f.member, func() []share.Place {
		if f.of.sessions.Open(f.member) {
			return nil
		}
		return places
	})
}

// takeChanged returns the watches that were called since the last time.
func (f *Fetch) takeChanged() []*watch {
	f.mu.Lock()
	defer f.mu.Unlock()
	changed := f.changed
	f.changed = nil
	for _, w := range changed {
		w.listed = false
	}
	return changed
}

// Progressed implements replica.ProgressWaiter.
func (w *watch) Progressed() {
	f := w.f
	f.mu.Lock()
	if !w.listed {
		w.listed, f.changed = true, append(f.changed, w)
	}
	f.mu.Unlock()
	select {
	case f.wake <- struct{}{}:
	default:
	}
}

// taking is one call of Take.
type taking struct {
	*Fetch
	want    Want // what is still missing
	allowed func(topic [16]byte) int16
	own     config.ShareGroup
	taken   []Taken
	served  int // index of the last partition that had records, -1 if none had
}

func (t *taking) full() bool { return t.want.Records <= 0 || t.want.Bytes <= 0 }

// try acquires records in the partition with an index. w is its watch, nil if it has none yet.
func (t *taking) try(index int, w *watch) {
	if t.full() {
		return
	}
	got := Taken{Place: t.round.Places[index]}
	var q *Queue
	if got.Code = t.allowed(got.Topic); got.Code == errcode.None {
		q, got.Code = t.of.Queue(t.member.Group, got.Place)
	}
	if got.Code == errcode.None {
		if len(t.taken) == 0 { // the request may have to wait; watch first, so that no change is missed
			t.watch(index, w, q)
		}
		got.Records, got.Ranges, got.Code = q.acquire(t.want, t.own)
	}
	for _, r := range got.Ranges {
		t.want.Records -= int(r.Last - r.First + 1)
		t.served = index
	}
	t.want.Bytes -= len(got.Records)
	if got.Code != errcode.None || len(got.Ranges) > 0 {
		t.taken = append(t.taken, got)
	}
}

// watch watches the current queue of a partition. w is the partition's watch, nil if it has none yet.
func (t *taking) watch(index int, w *watch, q *Queue) {
	if w == nil {
		w = &watch{f: t.Fetch, index: index}
		t.watches = append(t.watches, w)
	} else {
		w.q.unwatch(w)
	}
	w.q = q
	q.watch(w, t.own.Committed)
}
