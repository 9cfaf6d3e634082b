package copyrate

import (
	"testing"
	"time"
)

// The node's producers wait 4 ms, and twice that while it copies more than 100 MiB a second.
func TestThrottleFindsTheRateThatProducersDoNotNotice(t *testing.T) {
	var th throttle
	now := int64(0)
	run := func(seconds int, s sample, base time.Duration) (slow, held int, mean int64) {
		for range seconds {
			rate := th.limit()
			s.took = time.Duration(s.produces) * base
			if s.copying && (rate == 0 || rate > 100<<20) {
				s.took, slow = 2*s.took, slow+1
			}
			if rate == Held {
				held++
			}
			now, mean = now+1, mean+max(rate, 0)/int64(seconds)
			th.adjust(s, now)
		}
		return slow, held, mean
	}
	if run(10, sample{produces: 100}, 4*time.Millisecond); th.limit() != rateFloor {
		t.Fatalf("a move begins at %d", th.limit())
	}
	copying := sample{produces: 100, copying: true}
	if slow, held, mean := run(600, copying, 4*time.Millisecond); slow > 80 || held != 20 || mean < 60<<20 {
		t.Fatalf("%d slow seconds, %d without copying, %d MiB/s", slow, held, mean>>20)
	}
	if run(30, sample{produces: 100, copying: true, urgent: true}, 20*time.Millisecond); th.limit() != urgentFloor {
		t.Fatalf("a repair beside slow producers has %d", th.limit())
	}
	if _, _, mean := run(300, copying, 20*time.Millisecond); mean < 50<<20 {
		t.Fatalf("a new baseline is not learned: %d MiB/s", mean>>20)
	}
	if run(quietSeconds, sample{copying: true}, 0); th.limit() != 0 {
		t.Fatalf("a node without producers has the limit %d", th.limit())
	}
}
