package replica

import "testing"

// markCounter counts its marks, and wants to be woken.
type markCounter struct {
	Registration
	watcher
	marks int32
}

func (m *markCounter) Mark() ProgressWaiter {
	m.marks++
	return m
}

func TestARegistrationIsMarkedOnceUnlessItIsCancelled(t *testing.T) {
	p := leadingPartition(t)
	seen, _ := p.BeginRead(NoEpoch)
	all := make([]markCounter, 5)
	for _, stableOnly := range []bool{true, false} {
		for i := range all {
			if !p.Register(&all[i].Registration, &all[i], seen, stableOnly) {
				t.Fatal("a registration was refused, although nothing has changed")
			}
		}
	}
	for i := 0; i < len(all); i += 2 {
		all[i].Cancel()
	}
	p.WakeWatchers()
	p.WakeWatchers()
	for i := range all {
		if m, want := &all[i], int32(i%2); m.marks != want || m.calls.Load() != want || m.in.Load() != nil {
			t.Errorf("registration %d: %d marks and %d calls, want %d", i, m.marks, m.calls.Load(), want)
		}
	}
}

func TestAChangeSinceTheReadRefusesTheRegistration(t *testing.T) {
	w := newWorld(t, 1, 1)
	p := w.at(1)
	for _, c := range []struct {
		name   string
		change func()
	}{
		{"a record", func() { w.append(1, 1); p.Progress(p.log) }},
		{"the log start", func() { p.Deleted(p.log) }},
		{"the role", func() { p.resign(ErrNotLeader, false) }},
	} {
		var m markCounter
		seen, _ := p.BeginRead(NoEpoch)
		if c.change(); p.Register(&m.Registration, &m, seen, false) || p.Register(&m.Registration, &m, seen, true) {
			t.Errorf("%s has changed unnoticed", c.name)
		}
	}
}
