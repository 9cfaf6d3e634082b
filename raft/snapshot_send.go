package raft

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"path/filepath"
	"sync"

	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/raftio"
	"github.com/lni/dragonboat/v4/raftpb"

	"millrace/engine/disk"
	"millrace/raft/logdb"
)

// Dragonboat sends a snapshot's file unchecked, and panics if it cannot read it. So its sender reads nothing (unreadSnapshot), and
// the connection fills the chunks with bytes that match the journal's checksum. An error of the connection only makes
// dragonboat send the newest snapshot again.

// errSnapshotReplaced ends the sending of a snapshot that is no longer the newest one, whose checksum the journal has.
var errSnapshotReplaced = errors.New("a newer snapshot has replaced it")

// snapshotSource provides the snapshots that a node sends. It is safe for concurrent use.
type snapshotSource struct {
	n    *Node
	mu   sync.Mutex // held while the files are read and restored; guards lost
	lost uint64     // index of the last snapshot that was reported to have no intact file
}

// read returns the bytes of the snapshot at an index, and restores its damaged file from the intact one. If both are damaged,
// it takes a new snapshot and returns an error.
func (s *snapshotSource) read(index uint64) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := s.n
	meta, sum := n.log.SnapshotWithSum(shardID, n.replicaID())
	if meta.Index != index {
		return nil, errSnapshotReplaced
	}
	stored := storedAt(n.o.FS, n.o.Dir, meta, sum)
	b, fileErr := stored.read(stored.path, meta.FileSize)
	second, copyErr := stored.read(stored.second, meta.FileSize)
	switch {
	case fileErr == nil && copyErr == nil:
	case fileErr == nil:
		s.restore(stored.second, b, copyErr)
	case copyErr == nil:
		b = second
		s.restore(stored.path, b, fileErr)
	default:
		err := errors.Join(fileErr, copyErr)
		s.replace(index, stored, err)
		return nil, err
	}
	return b, nil
}

// restore writes a damaged file anew. The snapshot is sent even if that fails, as on a full disk.
func (s *snapshotSource) restore(path string, intact []byte, damage error) {
	o := &s.n.o
	err := disk.MkdirAllDurable(o.FS, filepath.Dir(path), 0o755)
	if err == nil {
		err = disk.WriteFileAtomic(o.FS, path, intact)
	}
	if err != nil {
		o.Logger.Warn("a file of the metadata snapshot is damaged or missing, and cannot be restored from the other one", "file", path, "damage", damage, "err", err)
		return
	}
	o.Logger.Warn("a file of the metadata snapshot was damaged or missing, and is restored from the other one", "file", path, "damage", damage)
}

// replace takes a new snapshot from the image in memory, because the one at an index has no intact file.
func (s *snapshotSource) replace(index uint64, stored storedSnapshot, damage error) {
	n := s.n
	err := disk.MkdirAllDurable(n.o.FS, filepath.Dir(filepath.Dir(stored.path)), 0o755) // dragonboat panics without it
	if err == nil {
		err = n.takeSnapshot(dragonboat.DefaultSnapshotOption)
	}
	switch {
	case err == nil:
		n.o.Logger.Warn("the metadata snapshot and its copy were damaged or missing, and are replaced by a new snapshot", "damage", damage)
	case s.lost != index && !n.isClosing():
		s.lost = index
		n.o.Logger.Error("the metadata snapshot and its copy are damaged or missing, and a new one cannot be taken yet: nodes that need it wait; keep this node running",
			"damage", damage, "err", err)
	}
}

// read returns the content of one of the two files, if it has the size and the checksum of the snapshot.
func (s storedSnapshot) read(path string, size uint64) ([]byte, error) {
	b, err := disk.ReadFile(s.fs, path, int64(size))
	if err != nil {
		return nil, err
	}
	sum := logdb.FileSum{Size: uint64(len(b)), CRC: crc32.Checksum(b, castagnoli)}
	if sum.Size != size || s.sum != (logdb.FileSum{}) && sum != s.sum {
		return nil, fmt.Errorf("%s has %d bytes with checksum %08x, and had %d with %08x", path, sum.Size, sum.CRC, size, s.sum.CRC)
	}
	return b, nil
}

// sendingFactory creates transports that take their snapshots from a source.
type sendingFactory struct {
	config.TransportFactory
	source *snapshotSource
}

// Create is part of config.TransportFactory.
func (f sendingFactory) Create(c config.NodeHostConfig, onBatch raftio.MessageHandler, onChunk raftio.ChunkHandler) raftio.ITransport {
	return sendingTransport{f.TransportFactory.Create(c, onBatch, onChunk), f.source}
}

type sendingTransport struct {
	raftio.ITransport
	source *snapshotSource
}

// GetSnapshotConnection is part of raftio.ITransport.
func (t sendingTransport) GetSnapshotConnection(ctx context.Context, target string) (raftio.ISnapshotConnection, error) {
	c, err := t.ITransport.GetSnapshotConnection(ctx, target)
	if err != nil {
		return nil, err
	}
	return &sendingConnection{ISnapshotConnection: c, source: t.source}, nil
}

// sendingConnection carries one snapshot, whose chunks dragonboat passes in order.
type sendingConnection struct {
	raftio.ISnapshotConnection
	source *snapshotSource
	unsent []byte
}

// SendChunk is part of raftio.ISnapshotConnection.
func (c *sendingConnection) SendChunk(chunk raftpb.Chunk) (err error) {
	if chunk.ChunkId == 0 {
		if c.unsent, err = c.source.read(chunk.Index); err != nil {
			return fmt.Errorf("read snapshot %d: %w", chunk.Index, err)
		}
	}
	c.unsent = c.unsent[copy(chunk.Data, c.unsent):]
	return c.ISnapshotConnection.SendChunk(chunk)
}
