package replica

import (
	"testing"

	"millrace/internal/testkit/must"
)

// TestAdoptedDeletionRaisesTheHighWatermark: a leader whose high watermark is below its log start has no valid offset to tell consumers.
func TestAdoptedDeletionRaisesTheHighWatermark(t *testing.T) {
	w := newWorld(t, 2, 2)
	w.append(1, 5)
	old := w.nodes[1].set
	s := NewSet(Options{Dirs: old.dirs, NodeID: 1, Now: old.now, Replicator: w.nodes[1].news, Settings: old.settings, Lag: old.lag, Recovers: true})
	w.nodes[1].set = s
	w.follow(1)
	_, elected := s.Candidates()
	if len(elected) != 1 || elected[0].HighWatermark() != 0 {
		t.Fatalf("no unverified replica with uncommitted records was elected: %v", elected)
	}
	p := elected[0]
	must.OK(t, p.AdoptLogStart(3))
	must.OK(t, s.Verify(elected))
	if start, hw := p.Log().LogStartOffset(), p.HighWatermark(); start != 3 || hw != 3 {
		t.Errorf("the log starts at %d and its high watermark is %d, want 3 for both", start, hw)
	}
}
