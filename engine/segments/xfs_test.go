package segments

import (
	"testing"

	"millrace/tools/testkit/loopfs"
)

func TestKeptFilesOnXFS(t *testing.T) {
	if testing.Short() {
		t.Skip("it mounts a file system")
	}
	loopfs.Rerun(t, "^TestHolesLeave")
}
