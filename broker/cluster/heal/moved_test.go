package heal_test

import (
	"os"
	"testing"

	"millrace/engine/batch"
	"millrace/engine/format"
	"millrace/internal/testkit/must"
)

func TestBatchOnTheOffsetsOfItsDamagedSuccessorIsPutBack(t *testing.T) {
	f := stoppedCluster(t, 1, 2)
	path := firstSegment(f.Nodes[2].Dir, "t")
	content, pos := must.Get(os.ReadFile(path)), 0
	for range 3 {
		pos += must.Get(batch.PeekSize(content[pos:]))
	}
	batch.SetBaseOffset(content[pos:], 4*perBatch)
	must.OK(t, os.WriteFile(path, content, 0o600))
	flipIn(t, path, 4, format.MagicPos)

	f.Start(eager, 1, 2, 3)
	awaitInSync(t, f)
	must.OK(t, f.Broker(2).Healer.Check(t.Context(), "t"))
	awaitWhole(t, f)
}
