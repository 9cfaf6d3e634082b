package engine

import (
	"millrace/engine/disk"
	"millrace/engine/internal/wal"
)

// ownWAL looks for recycled WAL files that a copy of the directory shares, because commits overwrite them in place. It runs at the
// opening, after recovery. Shared blocks are copied now, since no commit may need free space. A second name is only reported:
// the checkpoint and the active segments change in place too.
func (s *Shard) ownWAL() {
	var linked string
	var shared int64
	for _, w := range s.wal.Files() {
		if w.Kept() != nil || w.Disk().Fd() == disk.NoFD {
			continue
		}
		if info, err := s.e.fs.Stat(s.walPath(w.Name())); err == nil && info.Links > 1 {
			linked = s.walPath(w.Name())
		}
		shared += s.unshare(w)
	}
	if linked != "" {
		s.e.o.Warn("%s has another hard link: a copy of the data directory that was made of links (cp -al) is damaged from now on, and must not be started; "+
			"make backups with cp -a or rsync -aS", linked)
	}
	if shared > 0 {
		s.e.o.Warn("%d MiB of the WAL in %s share their blocks with a copy, so the broker stops if the disk fills: delete the copy, or free space and restart",
			mebibytes(shared), s.walDir)
	}
}

// unshare gives a file blocks of its own if the disk has room for them. It returns the bytes that stay shared.
func (s *Shard) unshare(w *wal.File) int64 {
	shared := disk.SharedBytes(w.Disk())
	if shared == 0 && !disk.MarkedShared(w.Disk()) {
		return 0
	}
	if free, _, err := s.e.fs.Statfs(s.walDir); shared > 0 && (err != nil || free-shared < s.e.o.DiskReserveBytes/lastShare) {
		return shared
	}
	if err := disk.Unshare(w.Disk(), w.Size()); err != nil {
		s.e.o.Warn("%v", err)
		return shared
	}
	return 0
}
