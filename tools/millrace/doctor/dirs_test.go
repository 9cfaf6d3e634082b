package doctor

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"millrace/engine/format"
)

func TestEachDataDirectoryIsExamined(t *testing.T) {
	a, b := t.TempDir(), t.TempDir()
	findings := storageChecks(t.Context(), Options{DataDir: a, MoreDirs: []string{b}})
	for _, dir := range []string{a, b} {
		for _, subject := range []string{"data", "device"} {
			if !slices.ContainsFunc(findings, func(f Finding) bool { return f.Dir == dir && f.Subject == subject }) {
				t.Errorf("nothing about the %s of %s in %+v", subject, dir, findings)
			}
		}
	}
}

func TestDirectoriesOnOneDeviceAreWeak(t *testing.T) {
	devices := map[string]string{"/a": "sda sdb sdc", "/b": "sdd", "/c": "sdb sdc", "/log": "sdd", "/own": "sde"}
	disks := func(path string) []string { return strings.Fields(devices[path]) }
	paths := []string{"/a", "/b", "/c", "/unknown", "/unknown too"}
	if f := sharedDevices(paths, disks); len(f) != 1 || f[0].Verdict != Weak || !strings.HasPrefix(f[0].Text, "/a and /c are both on sdb and sdc:") {
		t.Errorf("%+v", f)
	}
	if f := sharedWithLog("/log", paths, disks); len(f) != 1 || !strings.HasPrefix(f[0].Text, "/b and the write-ahead log in /log are both on sdd:") {
		t.Errorf("%+v", f)
	}
	if f := sharedWithLog("/own", paths, disks); f != nil {
		t.Errorf("%+v", f)
	}
}

func TestPathsAreComparedWithTheTable(t *testing.T) {
	used, empty := t.TempDir(), t.TempDir()
	meta := format.Meta{Format: format.MetaVersion, DirectoryID: format.ID{2}, Home: format.ID{1}}
	if err := os.WriteFile(filepath.Join(used, format.MetaName), meta.Encode(), 0o600); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		state   format.DirState
		paths   []string
		verdict Verdict
		text    string
	}{
		"at another path":       {format.DirInUse, []string{used}, Good, ""},
		"a new disk":            {format.DirInUse, []string{used, empty}, Note, empty + " is empty"},
		"not named":             {format.DirInUse, nil, Bad, "/mnt/b is missing: its 2 replica(s)"},
		"not mounted":           {format.DirParked, []string{empty}, Bad, "/mnt/b is missing"},
		"given up":              {format.DirRemoved, nil, Good, ""},
		"given up, and is back": {format.DirRemoved, []string{used}, Weak, "stays unused"},
	} {
		table := &format.Table{Dirs: []format.TableDir{
			{ID: meta.Home}, {ID: meta.DirectoryID, Path: "/mnt/b", State: c.state, Replicas: map[format.ID][]int32{{9}: {0, 1}}},
		}}
		f := compareWithTable(table, "/mnt/a", c.paths)
		if Worst(f) != c.verdict || c.text != "" && (len(f) != 1 || !strings.Contains(f[0].Text, c.text)) {
			t.Errorf("%s: %+v", name, f)
		}
	}
}
