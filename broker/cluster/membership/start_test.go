package membership

import (
	"fmt"
	"strings"
	"testing"

	"millrace/raft"
	"millrace/raft/transport"
)

// TestRemovedNodeIsNotToldToRemoveItself: it asks what to do, at the start after its removal too.
func TestRemovedNodeIsNotToldToRemoveItself(t *testing.T) {
	for _, err := range []error{raft.ErrRemoved, fmt.Errorf("%w: %w", raft.ErrReplaced, transport.Refuse(transport.RefusedRemoved, "replica 4"))} {
		if text := explain(err).Error(); !strings.Contains(text, "--join and an empty one") || strings.Contains(text, "cluster remove") {
			t.Error(text)
		}
	}
}
