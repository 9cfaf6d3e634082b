package doctor

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"millrace/engine/dirs"
	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/tools/millrace/machine"
)

// dirsCheck compares the paths with the directories that the broker has used, and with each other.
func dirsCheck(_ context.Context, o Options) []Finding {
	paths := append([]string{o.DataDir}, o.MoreDirs...)
	if _, err := dirs.FindHome(paths); err != nil {
		return []Finding{bad("disks", err.Error(), "name all data directories of the broker, and no others")}
	}
	findings := append(sharedDevices(paths, disksOf), sharedWithLog(o.WALDir, paths, disksOf)...)
	t, err := dirs.ReadTable(disk.OS(), o.DataDir)
	switch {
	case errors.Is(err, format.ErrBadTable):
		return append(findings, weak("disks", err.Error(), "mount all disks: the broker then makes the table again at its next start"))
	case err != nil: // a new broker, or damage that "log check" reports
		return findings
	}
	return append(findings, compareWithTable(t, o.DataDir, o.MoreDirs)...)
}

// compareWithTable reports the directories of a table that no path has, and the paths that have none of them.
func compareWithTable(t *format.Table, home string, others []string) (findings []Finding) {
	pathOf := map[format.ID]string{}
	var empty []string
	for _, path := range others {
		m, err := format.ReadMeta(disk.OS(), filepath.Join(path, format.MetaName))
		switch {
		case err == nil:
			pathOf[m.DirectoryID] = path
		case errors.Is(err, fs.ErrNotExist):
			empty = append(empty, path)
		default:
			findings = append(findings, bad("disks", fmt.Sprintf("%s cannot be used: %v", path, err), "check the disk and its permissions, then run millrace log check"))
		}
	}
	missing := false
	for _, row := range t.Dirs[1:] {
		switch path, found := pathOf[row.ID]; {
		case row.State == format.DirRemoved && found:
			findings = append(findings, weak("disks", path+" was given up with millrace disk remove, and stays unused", "empty it, or take it out of log.dirs"))
		case row.State != format.DirRemoved && !found && row.Count() > 0:
			missing = true
			findings = append(findings, bad("disks", fmt.Sprintf("the data directory last seen at %s is missing: its %d replica(s) will be offline", row.Path, row.Count()),
				fmt.Sprintf("mount its disk and name it in log.dirs; if the disk is lost, run: millrace disk remove --data-dir %s %s", home, row.ID)))
		}
	}
	for _, path := range empty {
		if _, err := dirs.Find(t, path); err == nil || missing {
			continue // the broker formats nothing while a directory is missing
		}
		findings = append(findings, note("disks", path+" is empty: the broker adds it as a data directory at its next start",
			"check that its disk is mounted; after an upgrade, run millrace cluster finalize first"))
	}
	return findings
}

// sharedDevices reports the paths that have a disk in common with an earlier one. disks returns none if it does not know.
func sharedDevices(paths []string, disks func(path string) []string) (findings []Finding) {
	for i, path := range paths {
		if other, common := firstSharing(path, paths[:i], disks); other != "" {
			findings = append(findings, weak("disks", fmt.Sprintf("%s and %s are both on %s: they share its bandwidth, and fail together", other, path, common),
				"check that each disk is mounted, and use one data directory for each disk"))
		}
	}
	return findings
}

// sharedWithLog reports a folder of the write-ahead log that has a disk in common with a data directory.
func sharedWithLog(walDir string, paths []string, disks func(path string) []string) []Finding {
	if walDir == "" {
		return nil
	}
	other, common := firstSharing(walDir, paths, disks)
	if other == "" {
		return nil
	}
	return []Finding{note("disks", fmt.Sprintf("%s and the write-ahead log in %s are both on %s: they share its bandwidth", other, walDir, common),
		"give the log a disk of its own, or leave it in the data directory, where large batches are written only once")}
}

// firstSharing returns the first of some paths that has disks in common with path, and their names. Both are empty if there is none.
func firstSharing(path string, others []string, disks func(path string) []string) (other, common string) {
	own := disks(path)
	for _, other := range others {
		if both := slices.DeleteFunc(disks(other), func(name string) bool { return !slices.Contains(own, name) }); len(both) > 0 {
			return other, strings.Join(both, " and ")
		}
	}
	return "", ""
}

// disksOf returns the names of the disks that a path is on, or will be on.
func disksOf(path string) []string {
	existing, err := machine.Existing(path)
	if err != nil {
		return nil
	}
	return disk.Physical("/sys", existing)
}
