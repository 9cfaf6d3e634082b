package offline

import (
	"testing"

	"millrace/engine/format"
)

func TestRetiredFileCountsOnlyIfFramesMayBeLost(t *testing.T) {
	for name, c := range map[string]struct {
		damaged           bool
		generation, floor uint64
	}{
		"the frame knows the file":         {false, 7, 20},
		"the frame is older than the file": {false, 6, 21},
		"the checkpoint is damaged":        {true, 7, 21},
	} {
		cp := inspectedCheckpoint{
			frames:  []inspectedFrame{{head: format.FrameHead{ReplayLSN: 21, LSNFloor: 20, Generation: c.generation}}},
			retired: format.WALFileHeader{Generation: 7, FirstLSN: 21},
		}
		if h := cp.resume(c.damaged); h.LSNFloor != c.floor || h.Generation != 7 {
			t.Errorf("%s: durable LSN %d, generation %d", name, h.LSNFloor, h.Generation)
		}
	}
}
