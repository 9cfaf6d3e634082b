package waltail

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"millrace/engine/disk"
	"millrace/engine/format"
)

// ErrNoBatch is returned if the newest WAL file has no batch.
var ErrNoBatch = errors.New("the newest WAL file has no batch")

// Tail is the newest WAL file of one shard.
type Tail struct {
	fsys    disk.FS
	path    string
	content []byte
	commits []commit // those with batches, the oldest first
	end     int64    // of the last commit of any kind
}

type commit struct {
	pos  int64
	last format.Row // its last batch
}

// Open reads the newest WAL file in the directory of a shard.
func Open(fsys disk.FS, shardDir string) (*Tail, error) {
	names, err := fsys.ReadDir(shardDir)
	if err != nil {
		return nil, err
	}
	t, generation := &Tail{fsys: fsys}, uint64(0)
	for _, name := range names {
		if !strings.HasPrefix(name, "wal-") {
			continue
		}
		path := filepath.Join(shardDir, name)
		if h, ok := readHeader(fsys, path); ok && h.Generation > generation {
			t.path, generation = path, h.Generation
		}
	}
	if t.path == "" {
		return nil, ErrNoBatch
	}
	if t.content, err = disk.ReadFile(fsys, t.path, 1<<30); err != nil {
		return nil, err
	}
	if t.walk(generation); len(t.commits) == 0 {
		return nil, ErrNoBatch
	}
	return t, nil
}

func readHeader(fsys disk.FS, path string) (h format.WALFileHeader, ok bool) {
	f, err := fsys.OpenFile(path, os.O_RDONLY, 0)
	if err != nil {
		return h, false
	}
	defer f.Close()
	block := make([]byte, format.BlockSize)
	if _, err := f.ReadAt(block, 0); err != nil {
		return h, false
	}
	h, ok, err = format.ParseWALFileHeader(block)
	return h, ok && err == nil
}

// walk finds the commits of the file's present generation.
func (t *Tail) walk(generation uint64) {
	for t.end = format.BlockSize; t.end < int64(len(t.content)); {
		h, problem := format.PeekCommit(t.content[t.end:])
		if problem != format.CommitOK || h.Generation != generation || t.end+int64(h.Size) > int64(len(t.content)) {
			return
		}
		c := format.Commit{Head: h}
		c.ReadRows(t.content[t.end+format.CommitHeaderBytes:])
		if batches := slices.DeleteFunc(c.Rows, func(r format.Row) bool { return r.Kind != format.RecordAppend }); len(batches) > 0 {
			t.commits = append(t.commits, commit{t.end, batches[len(batches)-1]})
		}
		t.end += int64(h.Size)
	}
}

// Path returns the name of the file.
func (t *Tail) Path() string { return t.path }

// back returns the commit with batches that has n newer ones, or the oldest.
func (t *Tail) back(n int) commit { return t.commits[max(0, len(t.commits)-1-n)] }

// Flip flips one bit in a batch of the commit that has n newer commits with batches, or of the oldest.
func (t *Tail) Flip(n int) error {
	c := t.back(n)
	at := c.pos + int64(c.last.Pos+c.last.Length) - 1
	return t.write(at, []byte{t.content[at] ^ 1})
}

// Lose erases the newest n commits with batches, or all of the file, and everything behind them, as a disk does that has
// acknowledged writes without storing them.
func (t *Tail) Lose(n int) error {
	from := t.back(n - 1).pos
	return t.write(from, make([]byte, t.end-from))
}

func (t *Tail) write(at int64, b []byte) error {
	f, err := t.fsys.OpenFile(t.path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	if _, err = f.WriteAt(b, at); err == nil {
		err = f.Fdatasync()
	}
	return errors.Join(err, f.Close())
}
