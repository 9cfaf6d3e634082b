package raft

import (
	"io/fs"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/cockroachdb/errors/oserror"

	"millrace/internal/testkit/must"
)

// The test runs itself again in the directory, as a user other than root.
func TestNodeRunsInAWorkingDirectoryThatIsClosed(t *testing.T) {
	const child = "IN_CLOSED_DIRECTORY"
	if os.Getenv(child) != "" {
		if _, err := os.Stat("data"); !os.IsPermission(err) || os.ErrNotExist != fs.ErrNotExist || oserror.ErrNotExist != fs.ErrNotExist {
			t.Fatalf("a relative path gives %v; a missing file is %q and %q", err, os.ErrNotExist, oserror.ErrNotExist)
		}
		n := must.Get(Open(Options{Dir: "/data/raft", FS: newGroup(t).member(1).fs, NodeID: 1}))
		must.OK(t, n.Close())
		return
	}
	dir := t.TempDir()
	t.Chdir(dir)
	must.OK(t, os.Chmod(dir, 0))
	defer func() { must.OK(t, os.Chmod(dir, 0o700)) }()
	cmd := exec.Command("/proc/self/exe", "-test.v", "-test.run=^"+t.Name()+"$")
	cmd.Env = []string{child + "=1"}
	if os.Getuid() == 0 {
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 65534, Gid: 65534}}
	}
	if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), "--- PASS") {
		t.Fatalf("%v\n%s", err, out)
	}
}
