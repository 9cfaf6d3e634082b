package segments

import (
	"testing"

	"millrace/tools/testkit/loopfs"
)

func TestKeptFilesOnXFS(t *testing.T) { loopfs.Rerun(t, "^TestHolesLeave") }
