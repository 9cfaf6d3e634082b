package netpoll

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"
	"time"

	"millrace/internal/testkit/testseed"
)

type netipAddr = netip.Addr

func parseAddr(s string) netip.Addr { return netip.MustParseAddr(s) }

// TestTimersLikeASortedList compares the heap with a list that is sorted at every step.
func TestTimersLikeASortedList(t *testing.T) {
	rng := testseed.Rand(t)
	l := &Loop{}
	type entry struct {
		at    int64
		id    int
		timer Timer
	}
	var list []entry
	fired := -1
	for id := range 20_000 {
		switch rng.IntN(4) {
		case 0, 1:
			at := l.now + int64(rng.IntN(50))
			list = append(list, entry{at, id, l.Schedule(at, taskFunc(func() { fired = id }))})
		case 2:
			if len(list) > 0 {
				i := rng.IntN(len(list))
				if !list[i].timer.Stop() {
					t.Fatal("a waiting timer could not be stopped")
				}
				if list[i].timer.Stop() {
					t.Fatal("a timer was stopped twice")
				}
				list = slices.Delete(list, i, i+1)
			}
		case 3:
			l.now += int64(rng.IntN(5))
			for {
				task, ok := l.timers.expire(l.now)
				if !ok {
					break
				}
				task.Run()
				i := slices.IndexFunc(list, func(e entry) bool { return e.id == fired })
				if i < 0 || list[i].at > l.now {
					t.Fatalf("timer %d fired at %d", fired, l.now)
				}
				for _, e := range list {
					if e.at < list[i].at {
						t.Fatalf("timer of %d fired before one of %d", list[i].at, e.at)
					}
				}
				if list[i].timer.Stop() {
					t.Fatal("a timer that has fired was stopped")
				}
				list = slices.Delete(list, i, i+1)
			}
			for _, e := range list {
				if e.at <= l.now {
					t.Fatalf("timer of %d did not fire at %d", e.at, l.now)
				}
			}
		}
	}
	if (Timer{}).Stop() {
		t.Error("the zero timer was stopped")
	}
}

func TestAfterRoundsUp(t *testing.T) {
	l := &Loop{now: 100}
	for _, c := range []struct {
		d  time.Duration
		at int64
	}{{0, 100}, {1, 101}, {time.Millisecond, 101}, {1500 * time.Microsecond, 102}} {
		tm := l.After(c.d, taskFunc(func() {}))
		if tm.node.at != c.at {
			t.Errorf("%v after 100 is %d, want %d", c.d, tm.node.at, c.at)
		}
		tm.Stop()
	}
}

// TestSlotsLikeAMap compares the ring with a map.
func TestSlotsLikeAMap(t *testing.T) {
	rng := testseed.Rand(t)
	l := &Loop{}
	var s slots
	answers := map[Slot]*Response{}
	var open []Slot
	next := Slot(0)
	for range 50_000 {
		if rng.IntN(2) == 0 && len(open) < 500 {
			open = append(open, s.begin())
		} else if len(open) > 0 {
			i := rng.IntN(min(len(open), 20))
			slot := open[i]
			open = slices.Delete(open, i, i+1)
			r := l.NewResponse()
			if rng.IntN(5) == 0 {
				s.put(slot, skipped)
				answers[slot] = nil
			} else {
				s.put(slot, r)
				answers[slot] = r
			}
		}
		for {
			r, ok := s.pop()
			want, there := answers[next]
			if ok != there || r != want {
				t.Fatalf("slot %d: got %p %t, want %p %t", next, r, ok, want, there)
			}
			if !ok {
				break
			}
			delete(answers, next)
			next++
		}
	}
	n := 0
	s.each(func(*Response) { n++ })
	want := 0
	for _, r := range answers {
		if r != nil {
			want++
		}
	}
	if n != want {
		t.Errorf("%d answers wait, want %d", n, want)
	}
	s.drop()
	if s.inflight() != 0 {
		t.Error("slots are left after drop")
	}
}

func mustPanic(t *testing.T, what string, f func()) {
	t.Helper()
	defer func() {
		if recover() == nil {
			t.Errorf("%s did not panic", what)
		}
	}()
	f()
}

func TestOwnBugsPanic(t *testing.T) {
	l := &Loop{}
	var s slots
	a := s.begin()
	mustPanic(t, "answering a slot that was not begun", func() { s.put(a+1, l.NewResponse()) })
	b := s.begin()
	s.put(b, l.NewResponse())
	mustPanic(t, "answering a slot twice", func() { s.put(b, l.NewResponse()) })
	m := newMemory(1<<20, 1)
	k := m.alloc(100)
	m.charge(len(k.mem))
	k.Release()
	mustPanic(t, "releasing a chunk twice", func() { k.Release() })
	r := l.NewResponse()
	r.Append([]byte("abc"))
	mustPanic(t, "committing less than there was", func() { r.Commit(nil) })
}

func TestMemoryChunksAreDistinctAndCounted(t *testing.T) {
	rng := testseed.Rand(t)
	m := newMemory(1<<30, 1)
	type taken struct {
		k    *chunk
		mark byte
		size int
	}
	var all []taken
	var sum int64
	for i := range 3000 {
		if rng.IntN(2) == 0 || len(all) == 0 {
			n := 1 + rng.IntN(1<<rng.IntN(23))
			m.charge(sizeFor(n))
			k := m.alloc(n)
			if len(k.mem) < n || len(k.mem) != sizeFor(n) {
				t.Fatalf("asked for %d, got %d", n, len(k.mem))
			}
			mark := byte(i)
			k.mem[0], k.mem[len(k.mem)-1] = mark, mark
			all = append(all, taken{k, mark, len(k.mem)})
			sum += int64(len(k.mem))
		} else {
			j := rng.IntN(len(all))
			x := all[j]
			if x.k.mem[0] != x.mark || x.k.mem[x.size-1] != x.mark {
				t.Fatal("two chunks share bytes")
			}
			if x.k.class == mappedClass && rng.IntN(2) == 0 {
				m.charge(1 << 20)
				m.grow(x.k, x.size+1<<20)
				if x.k.mem[0] != x.mark || x.k.mem[x.size-1] != x.mark {
					t.Fatal("bytes were lost by growing")
				}
				sum += 1 << 20
			}
			sum -= int64(len(x.k.mem))
			x.k.Release()
			all = slices.Delete(all, j, j+1)
		}
		if i%100 == 0 {
			m.trim()
		}
		if m.used.Load() != sum {
			t.Fatalf("%d charged, %d in use", m.used.Load(), sum)
		}
	}
	for _, x := range all {
		x.k.Release()
	}
	for m.trim() {
	}
	if m.idle.Load() != 0 || m.used.Load() != 0 {
		t.Error("memory is left")
	}
}

func TestLargeFramesReuseTheirPages(t *testing.T) {
	m := newMemory(64<<20, 1)
	take := func(n int) *chunk {
		m.charge(sizeFor(n))
		return m.alloc(n)
	}
	first := take(6 << 20)
	place := &first.mem[0]
	first.Release()
	if idle := m.idle.Load(); idle != 6<<20 {
		t.Fatalf("%d bytes are kept for the next large frame, want 6 MiB", idle)
	}
	next := take(5 << 20)
	if &next.mem[0] != place || len(next.mem) != 5<<20 {
		t.Error("the next large frame got fresh pages")
	}
	m.charge(1 << 20)
	m.grow(next, 6<<20)
	if &next.mem[0] != place || m.idle.Load() != 0 {
		t.Errorf("growing within the mapping moved it, or left %d bytes idle", m.idle.Load())
	}
	next.Release()
	take(20 << 20).Release()
	if idle := m.idle.Load(); idle > m.total/4 {
		t.Errorf("%d bytes are kept, more than a quarter of the budget", idle)
	}
	for m.trim() {
	}
	if m.idle.Load() != 0 || m.used.Load() != 0 {
		t.Error("pages that no frame needed were not given back")
	}
}

func TestMemoryLeavesRoomForSmallFrames(t *testing.T) {
	m := newMemory(64<<20, 1)
	for m.admit(1<<20, 100<<20) {
	}
	if used := m.used.Load(); used != 56<<20 {
		t.Errorf("large frames took %d of %d", used, m.total)
	}
	for m.admit(256<<10, 1<<20) {
	}
	if used := m.used.Load(); used < 62<<20 || used > 64<<20-256<<10 {
		t.Errorf("with middling ones %d", used)
	}
	if !m.admit(16<<10, 16<<10) {
		t.Error("a small frame was refused")
	}
	woken := 0
	m.onFree = func() { woken++ }
	m.uncharge(100)
	m.waiting.Store(true)
	m.uncharge(100)
	m.uncharge(100)
	if woken != 1 {
		t.Errorf("woken %d times", woken)
	}
	m.waiting.Store(true)
	if m.admit(64<<20, 64<<20) || woken != 1 {
		t.Error("others were woken because one was refused")
	}
}

func TestLargeHalfFramesShareAPartButForOne(t *testing.T) {
	m := newMemory(64<<20, 1)
	srv := &Server{memory: m}
	loop := &Loop{stock: stock{srv: srv}}
	half := func(answered bool, announced int) bool {
		return (&Conn{loop: loop, srv: srv, sentAny: answered, trusted: true}).admit(1<<20, 1<<20, announced)
	}
	for half(false, 100<<20) {
	}
	if claimed := m.half.Load(); claimed != 8<<20 {
		t.Errorf("those that announced 100 MiB took %d, want an eighth", claimed)
	}
	if !half(false, 1<<20) {
		t.Error("a frame of 1 MiB was refused")
	}
	if !(&Conn{loop: loop, srv: srv}).admit(10<<20, 10<<20, 100<<20) {
		t.Error("the one that has more than all others was refused")
	}
	known := &Conn{loop: loop, srv: srv, sentAny: true, trusted: true, w: 2 << 20}
	if !known.admit(2<<20, 2<<20, 20<<20) || known.claimed != 20<<20 {
		t.Errorf("a peer that was answered before claims %d, want its whole frame", known.claimed)
	}
	if half(true, 20<<20) {
		t.Error("a part was given to another one, which would wait for the rest")
	}
	if !known.admit(2<<20, 4<<20, 20<<20) {
		t.Error("what was claimed was refused")
	}
}

func TestResponseIsReusedClean(t *testing.T) {
	l := &Loop{}
	rng := rand.New(rand.NewPCG(5, 6))
	for range 1000 {
		r := l.NewResponse()
		if len(r.Buffer()) != sizeBytes || len(r.parts) != 0 || r.Len() != 0 || r.next != nil || r.at != 0 {
			t.Fatalf("not clean: %+v", r)
		}
		o := new(owner)
		for range rng.IntN(5) {
			r.Append(make([]byte, rng.IntN(100_000)))
			r.AppendMem(make([]byte, rng.IntN(10)), nil)
		}
		r.AppendMem([]byte{1}, o)
		r.AppendFile(0, 0, 0, nil)
		if rng.IntN(2) == 0 {
			r.seal()
		}
		r.Drop()
		if o.released.Load() != 1 {
			t.Fatal("owner not released")
		}
	}
	if len(l.responses) > responsesKeptMax {
		t.Errorf("%d responses are kept", len(l.responses))
	}
}
