package main

import (
	"runtime"
	"sync"
	"time"

	"millrace/engine/disk"
)

// stopMin is the shortest time without progress that counts as a stop: other threads may have a processor for less.
const stopMin = 5 * time.Millisecond

// span is a time without progress.
type span struct{ from, to time.Duration }

// stops measures for how long the whole machine stands still while its processors and its disk are busy. A host or a container with
// a limit of CPU time stops it in each period until the next one begins, and every record under way waits for that.
func (r *run) stops() error {
	f, err := r.open("written", writtenFile)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // what was written is thrown away
	began, patience := time.Now(), 5*r.slice
	all := []span{{0, patience}}
	var mu sync.Mutex
	var threads sync.WaitGroup
	for range runtime.NumCPU() {
		threads.Go(func() {
			runtime.LockOSThread()
			own := gaps(began, patience)
			mu.Lock()
			defer mu.Unlock()
			all = overlap(all, own)
		})
	}
	b := disk.AlignedAlloc(4 << 10)
	for at := int64(0); time.Since(began) < patience; at = (at + int64(len(b))) % writtenFile {
		if err = durable(f, "dsync", b, at); err != nil {
			break
		}
	}
	threads.Wait()
	if err != nil {
		return err
	}
	var sum, longest time.Duration
	for _, s := range all {
		sum += s.to - s.from
		longest = max(longest, s.to-s.from)
	}
	r.add("stopped", 100*sum.Seconds()/patience.Seconds(), "%", "of the time, while cores and disk are busy; "+longest.Round(100*time.Microsecond).String()+" at most")
	return nil
}

// gaps keeps a processor busy until patience is over, and returns the times in which it did not get one.
func gaps(began time.Time, patience time.Duration) (found []span) {
	for last := time.Since(began); last < patience; {
		now := time.Since(began)
		if now-last >= stopMin {
			found = append(found, span{last, now})
		}
		last = now
	}
	return found
}

// overlap returns the times that are in both lists, if they are long enough. Both are in order.
func overlap(a, b []span) (both []span) {
	for len(a) > 0 && len(b) > 0 {
		s := span{max(a[0].from, b[0].from), min(a[0].to, b[0].to)}
		if s.to-s.from >= stopMin {
			both = append(both, s)
		}
		if a[0].to < b[0].to {
			a = a[1:]
		} else {
			b = b[1:]
		}
	}
	return both
}
