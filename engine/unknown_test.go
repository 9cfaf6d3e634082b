package engine

import (
	"os"
	"testing"

	"millrace/engine/disk"
	"millrace/engine/disk/simdisk"
	"millrace/engine/format"
)

// TestWhatIsUnknownDoesNotOpen: a later version may mean anything by a feature or a record type that this one does not have.
func TestWhatIsUnknownDoesNotOpen(t *testing.T) {
	const feature = 1 << 40
	for _, c := range []struct {
		name string
		// change edits the first blocks of a file, in which a commit with one record begins at the second.
		file   func(s *Shard) string
		change func(s *Shard, b []byte)
	}{
		{"nothing", func(s *Shard) string { return s.path(s.wal.Current().Name()) }, func(*Shard, []byte) {}},
		{"feature of a checkpoint", func(s *Shard) string { return s.checkpointer.file.Path() }, func(s *Shard, b []byte) {
			h, err := format.DecodeCheckpointHead(b)
			if err != nil {
				t.Fatal(err)
			}
			h.Features |= feature
			copy(b, h.Encode())
		}},
		{"feature of a WAL file", func(s *Shard) string { return s.path(s.wal.Current().Name()) }, func(s *Shard, b []byte) {
			h, ok, err := format.ParseWALFileHeader(b)
			if !ok || err != nil {
				t.Fatal(ok, err)
			}
			h.Features |= feature
			h.Put(b)
		}},
		{"feature of a commit", func(s *Shard) string { return s.path(s.wal.Current().Name()) }, func(s *Shard, b []byte) {
			h, _ := format.PeekCommit(b[format.BlockSize:])
			h.Features |= feature
			h.Seal(b[format.BlockSize:][:h.Size], s.wal.Current().Salt())
		}},
		{"record type", func(s *Shard) string { return s.path(s.wal.Current().Name()) }, func(s *Shard, b []byte) {
			h, _ := format.PeekCommit(b[format.BlockSize:])
			var row format.Row
			row.Get(b[format.BlockSize+format.CommitHeaderBytes:])
			row.Kind = format.RecordSeed + 1
			row.Put(b[format.BlockSize+format.CommitHeaderBytes:])
			h.Seal(b[format.BlockSize:][:h.Size], s.wal.Current().Salt())
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			e, _, step := smallDisk(t, 1<<40, 1)
			step()
			o, s := e.o, e.shards[0]
			path := c.file(s)
			e.Abandon()
			o.FS.(*simdisk.Disk).Kill()
			f, err := o.FS.OpenFile(path, os.O_RDWR, 0)
			if err != nil {
				t.Fatal(err)
			}
			size, err := f.Size()
			if err != nil {
				t.Fatal(err)
			}
			b := disk.AlignedAlloc(int(min(size, 8*format.BlockSize)))
			if err := format.ReadFull(f, b, 0); err != nil {
				t.Fatal(err)
			}
			c.change(s, b)
			if _, err := f.WriteAt(b, 0); err != nil {
				t.Fatal(err)
			}
			if err := f.Close(); err != nil {
				t.Fatal(err)
			}
			e, err = Open(o)
			if opened := err == nil; opened != (c.name == "nothing") {
				t.Errorf("opened: %v, %v", opened, err)
			}
			if err == nil {
				e.Abandon()
			}
		})
	}
	m := format.Meta{Format: format.MetaVersion, Features: feature}
	if _, err := format.DecodeMeta(m.Encode()); err == nil {
		t.Error("a feature of the directory was ignored")
	}
	m = format.Meta{Format: format.MetaVersion + 1}
	if _, err := format.DecodeMeta(m.Encode()); err == nil {
		t.Error("the format of the directory was ignored")
	}
}
