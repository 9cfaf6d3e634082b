package raft

import (
	"io/fs"
	"time"

	"millrace/engine/disk"
)

// patientFS makes the Raft log wait while the process has no file descriptor left, as libraryFS does for dragonboat. The log would
// otherwise fail when it checksums a snapshot or replaces its journal. Before dragonboat has started, errors are returned.
type patientFS struct {
	disk.FS
	n *Node
}

func (p patientFS) OpenFile(name string, flag int, perm fs.FileMode) (f disk.File, err error) {
	err = p.try(func() error {
		f, err = p.FS.OpenFile(name, flag, perm)
		return err
	})
	return f, err
}

func (p patientFS) SyncDir(dir string) error {
	return p.try(func() error { return p.FS.SyncDir(dir) })
}

func (p patientFS) try(open func() error) error {
	err := open()
	if !disk.NoDescriptor(err) || p.n.files == nil || !p.n.files.started.Load() {
		return err
	}
	l := p.n.files
	defer l.waiting.Store(false)
	l.log.Error(noDescriptorMessage, "err", err)
	for ; disk.NoDescriptor(err); err = open() {
		l.waiting.Store(true)
		select {
		case <-l.aborted:
			return err
		case <-time.After(fullRetry):
		}
	}
	return err
}

const noDescriptorMessage = "metadata: waiting for a file descriptor; raise the open file limit (LimitNOFILE, ulimit -n)"
