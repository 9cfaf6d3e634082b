package doctor

import (
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"millrace/engine/disk"
	"millrace/internal/testkit/must"
	"millrace/tools/millrace/service"
)

// refusesParts is a file on a kernel that takes no write with several parts.
type refusesParts struct{ disk.File }

func (refusesParts) WritevAt([][]byte, int64) error { return syscall.EINVAL }

func TestWritesOfSegmentsAreTried(t *testing.T) {
	f := must.Get(disk.OS().OpenFile(filepath.Join(t.TempDir(), "f"), os.O_RDWR|os.O_CREATE, 0o600))
	defer func() { _ = f.Close() }()
	if backend, err := tryWrites(f, disk.ModePwrite); backend != "pwrite" || err != nil {
		t.Errorf("the writes with %q ended with %v", backend, err)
	}
	if _, err := tryWrites(refusesParts{f}, disk.ModeAuto); err == nil || !strings.Contains(err.Error(), "a write to a segment fails") {
		t.Errorf("the error is %v", err)
	}
}

func TestRootChecksAsTheUserOfTheService(t *testing.T) {
	if _, err := user.Lookup("nobody"); err != nil || os.Geteuid() != 0 {
		t.Skip("SKIPPED: this needs root and the user nobody")
	}
	o := Options{DataDir: t.TempDir()} // only root may enter it
	if findings := asService(storageChecks)(t.Context(), o); Worst(findings) == Bad && !strings.Contains(findings[0].Text, "tmpfs") {
		t.Errorf("root cannot write: %+v", findings)
	}
	o.Service = &service.Unit{User: "nobody"}
	must.OK(t, os.Chmod(filepath.Dir(o.DataDir), 0o755))
	findings := asService(storageChecks)(t.Context(), o)
	if !slices.ContainsFunc(findings, func(f Finding) bool {
		return f.Verdict == Bad && strings.Contains(f.Advice, "chown -R nobody: "+o.DataDir)
	}) {
		t.Errorf("the findings are %+v", findings)
	}
	must.OK(t, os.WriteFile(filepath.Join(o.DataDir, "still root"), nil, 0o600))
}
