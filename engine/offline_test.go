package engine

import (
	"bytes"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/engine/offline"
)

// Helpers for tests of damaged directories: they run the offline tools on a directory that a test engine has left, and
// find commits and checkpoint entries in its files.

// repairOptions repair the directory of o.
func repairOptions(o Options) offline.RepairOptions {
	return offline.RepairOptions{FS: o.FS, Dir: o.Dir, NodeID: o.NodeID, SearchWAL: true, Recover: func(ctx context.Context, m format.Meta) error {
		o.NodeID, o.ClusterID, o.OnFailed = m.NodeID, m.ClusterID, nil
		e, err := Open(o)
		if err != nil {
			return fmt.Errorf("the directory still does not open: %w", err)
		}
		return e.Close(ctx)
	}}
}

func repairDir(ctx context.Context, o Options, accept bool) (*offline.RepairReport, error) {
	return offline.Repair(ctx, repairOptions(o), accept)
}

// repairWithoutSearch repairs a directory as if its WAL had been overwritten since the segments got their batches.
func repairWithoutSearch(ctx context.Context, o Options, accept bool) (*offline.RepairReport, error) {
	options := repairOptions(o)
	options.SearchWAL = false
	return offline.Repair(ctx, options, accept)
}

// walCommit is a commit and its place in a WAL file.
type walCommit struct {
	format.Commit
	pos int64
}

// walBytes is a WAL file that is in use.
type walBytes struct {
	format.WALFileHeader
	path string
	b    []byte
}

// walOf visits the commits in the WAL files of shard 0, oldest first.
func walOf(t testing.TB, fsys disk.FS, dir string, visit func(path string, c *walCommit)) {
	t.Helper()
	for _, f := range walFilesOf(t, fsys, filepath.Join(dir, format.ShardDir(0))) {
		end := len(f.b) - format.BlockSize
		for at, lsn := format.BlockSize, f.FirstLSN; at < end; lsn++ {
			h, problem := format.PeekCommit(f.b[at:end])
			if problem != format.CommitOK || h.LSN != lsn || h.CheckHeader(f.b[at:end], &f.Salt, int64(at), f.Generation) != format.CommitOK {
				break
			}
			c := walCommit{pos: int64(at)}
			c.Head, c.Mem = h, f.b[at:at+int(h.Size)]
			c.ReadRows(c.Mem[format.CommitHeaderBytes:])
			visit(f.path, &c)
			at += int(h.Size)
		}
	}
}

// walFilesOf returns the WAL files of a shard that are in use, oldest first.
func walFilesOf(t testing.TB, fsys disk.FS, dir string) []walBytes {
	t.Helper()
	names, err := fsys.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	var files []walBytes
	for _, name := range names {
		if _, _, ok := format.ParseWALFile(name); !ok {
			continue
		}
		f := walBytes{path: filepath.Join(dir, name)}
		if f.b, err = disk.ReadFile(fsys, f.path, 1<<30); err != nil {
			t.Fatal(err)
		}
		for _, block := range [][]byte{f.b, f.b[len(f.b)-format.BlockSize:]} {
			h, ok, err := format.ParseWALFileHeader(block)
			if err != nil {
				t.Fatal(err)
			}
			if ok && h.Generation > f.Generation {
				f.WALFileHeader = h
			}
		}
		if f.Generation > 0 {
			files = append(files, f)
		}
	}
	slices.SortFunc(files, func(a, b walBytes) int { return int(a.Generation) - int(b.Generation) })
	return files
}

// checkpointOf returns the newest checkpoint of shard 0: its last frame, and the newest entry of each log.
func checkpointOf(t testing.TB, fsys disk.FS, dir string) (path string, last format.FrameHead, entries map[uint64]*format.LogEntry) {
	t.Helper()
	dir = filepath.Join(dir, format.ShardDir(0))
	names, err := fsys.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	newest := uint64(0)
	for _, name := range names {
		if n, ok := format.CheckpointNumber(name); ok {
			newest = max(newest, n)
		}
	}
	path = filepath.Join(dir, format.CheckpointName(newest))
	b, err := disk.ReadFile(fsys, path, 1<<30)
	if err != nil {
		t.Fatal(err)
	}
	entries = make(map[uint64]*format.LogEntry)
	for pos := int64(format.CheckpointHeadBytes); ; {
		frame, h, err := format.ReadFrame(bytes.NewReader(b), pos, int64(len(b)))
		if err != nil {
			t.Fatal(err)
		}
		if frame == nil {
			break
		}
		list, err := format.SplitEntries(frame[format.FrameHeadBytes:], h.Count)
		if err != nil {
			t.Fatal(err)
		}
		for _, raw := range list {
			e, err := format.DecodeLogEntry(raw)
			if err != nil {
				t.Fatal(err)
			}
			entries[e.LogID] = e
		}
		last = h
		pos += int64(len(frame))
	}
	if last.Seq == 0 {
		t.Fatalf("%s has no frame", path)
	}
	return path, last, entries
}
