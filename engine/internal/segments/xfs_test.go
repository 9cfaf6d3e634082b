package segments

import (
	"testing"

	"millrace/internal/testkit/loopfs"
)

func TestKeptFilesOnXFS(t *testing.T) {
	if testing.Short() {
		t.Skip("it mounts a file system")
	}
	loopfs.Rerun(t, "^TestHolesLeave")
}
