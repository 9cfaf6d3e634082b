package dirs

import (
	"slices"
	"testing"

	"millrace/engine"
	"millrace/internal/testkit/must"
)

// A transaction coordinator that took such a log for whole would give out producer epochs again.
func TestAnUnfinishedMoveThatReplacesALogCountsAsRepaired(t *testing.T) {
	n, k := threeDisks(t), key(1, 1)
	n.write(k, 1, 20, 1000)
	n.move(k, "/c")
	n.Copy(5000)
	id := n.List()[1].id
	n.stop()
	must.OK(t, Remove(n.disk("/a"), "/a", id))
	n.start()
	if l := n.log(k); l == nil || l.AppendedEnd() >= 20 || !slices.Equal(n.Repaired(), []*engine.Log{l}) {
		t.Errorf("log %v; repaired: %v", l, n.Repaired())
	}
}
