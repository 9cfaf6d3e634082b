package rush

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestOrderOfAGate(t *testing.T) {
	// Capitals are urgent, and x gives up.
	for wait, want := range map[time.Duration]string{0: "ABdcba", overdue: "ABadbc"} {
		synctest.Test(t, func(t *testing.T) {
			g, got, quit := NewGate(1), "", make(chan struct{})
			g.Enter(false, nil)
			for _, name := range "aAbxcBd" {
				go func() {
					var own chan struct{}
					if name == 'x' {
						own = quit
					}
					if g.Enter(name < 'a', own) {
						got += string(name)
						g.Leave()
					}
				}()
				synctest.Wait()
			}
			close(quit)
			time.Sleep(wait)
			synctest.Wait()
			g.Leave()
			if synctest.Wait(); got != want || g.free != 1 {
				t.Errorf("after %v the order is %s, want %s; %d places are free", wait, got, want, g.free)
			}
		})
	}
}

// Each client wants 10 ms of work within a second, and otherwise tries again. Work that has begun cannot be taken back.
func TestStormOfImpatientClientsEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const clients, work, attemptsMax = 1000, 10 * time.Millisecond, 30
		g := NewGate(1)
		var turns, served atomic.Int32
		var all sync.WaitGroup
		for i := range clients {
			all.Go(func() {
				time.Sleep(time.Duration(i) * time.Millisecond)
				for range attemptsMax {
					quit := make(chan struct{})
					timeout := time.AfterFunc(time.Second, func() { close(quit) })
					if g.Enter(false, quit) {
						turns.Add(1)
						time.Sleep(work)
						g.Leave()
					}
					if timeout.Stop() {
						served.Add(1)
						return
					}
				}
			})
		}
		if all.Wait(); served.Load() != clients || turns.Load() > clients*11/10 {
			t.Errorf("%d clients were served in %d turns", served.Load(), turns.Load())
		}
	})
}
