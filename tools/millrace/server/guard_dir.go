package server

import (
	"crypto/sha256"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"

	"millrace/engine/disk"
	"millrace/tools/millrace/cli"
)

// An empty mount point looks like the directory of a first start, and so do those of all nodes after a common outage. Only a note
// on another disk tells them apart. --guard-dir has one for each data directory from which a broker has served.

// guardNote returns the file that says that a broker has served from dataDir, and the absolute path of that.
func (p *plan) guardNote(dataDir string) (note, path string) {
	path, err := filepath.Abs(dataDir)
	if err != nil {
		path = dataDir // checkDataPaths has refused a working directory that cannot be used
	}
	sum := sha256.Sum256([]byte(path))
	return filepath.Join(p.guardDir, fmt.Sprintf("served-%x", sum[:8])), path
}

// checkGuard refuses to begin anew where a broker has served before. A node that joins is exempt: it forms nothing, and the cluster
// admits it only after an operator has removed its former directory.
func (p *plan) checkGuard() error {
	paths := p.config.DataDirs()
	if p.guardDir == "" || p.cluster != nil && p.cluster.Join || slices.ContainsFunc(paths, hasMeta) {
		return nil
	}
	for _, dir := range paths {
		if note, path := p.guardNote(dir); cli.Exists(note) && isNew(dir) {
			replace := ""
			if p.cluster != nil {
				replace = "If only this node's data is lost, remove the node (millrace cluster remove) and start it with --join. "
			}
			return fmt.Errorf("%s has no data, but a broker has served from it before: mount its disk. %sTo begin again without any records, run: rm %s", path, replace, note)
		}
	}
	return nil
}

// setGuard notes that the broker serves from its home directory.
func (p *plan) setGuard(log *slog.Logger) {
	note, path := p.guardNote(p.config.DataDir())
	if p.guardDir == "" || p.temporary || cli.Exists(note) {
		return
	}
	err := disk.MkdirAllDurable(disk.OS(), p.guardDir, disk.DirPerm)
	if err == nil {
		err = disk.WriteFileAtomic(disk.OS(), note, []byte(path+"\n"))
	}
	if err != nil {
		log.Warn("cannot write to --guard-dir: if the data disk is not mounted at a later start, the broker may start empty", "error", err)
	}
}
