package offline

import (
	"bytes"
	"encoding/binary"
	"os"
	"testing"

	"github.com/klauspost/crc32"

	"millrace/engine/batch"
	"millrace/engine/disk"
	"millrace/engine/disk/simdisk"
	"millrace/engine/format"
)

// The readers of damaged files against arbitrary bytes. Package format tests the decoders themselves.

// someCommit is a sealed commit with a batch, a Create and a Mark.
func someCommit(lsn uint64, pos int64, generation uint64, salt *[format.SaltBytes]byte) []byte {
	b := make([]byte, 2*format.BlockSize)
	builder := batch.NewBuilder(0, 0)
	builder.Append(5, []byte("key"), []byte("value"), nil)
	raw := builder.Build()
	h, err := batch.ParseHeader(raw)
	if err != nil {
		panic(err)
	}
	const payloadPos = format.CommitHeaderBytes + 6*format.RowBytes
	at := payloadPos
	batchAt := at
	at += copy(b[at:], raw)
	create := (&format.CreatePayload{TopicID: [16]byte{7}, Partition: 1, Topic: "t"}).AppendTo(nil)
	createAt := at
	at += copy(b[at:], create)
	rows := []format.Row{
		{LogID: 1, Base: 0, HW: -1, Seq: 1, Length: uint32(len(raw)), CRC: h.CRC, LeaderEpoch: h.LeaderEpoch, Pos: uint32(batchAt), LastDelta: h.LastOffsetDelta, Kind: format.RecordAppend, MaxTime: h.MaxTimestamp},
		{LogID: 2, HW: -1, Seq: 1, Length: uint32(len(create)), CRC: crc32.Checksum(create, format.Castagnoli), LeaderEpoch: -1, Pos: uint32(createAt), Kind: format.RecordCreate},
		{Base: int64(lsn) - 1, HW: -1, Pos: uint32(at), Kind: format.RecordMark},
	}
	for i := range rows {
		rows[i].Put(b[format.CommitHeaderBytes+i*format.RowBytes:])
	}
	head := format.CommitHeader{
		Generation: generation, LSN: lsn, FlushedLSN: lsn - 1, FilePos: pos, Size: uint32(len(b)), Rows: uint32(len(rows)),
		PayloadPos: payloadPos, TrailerPos: uint32(at),
	}
	head.Seal(b, salt)
	return b
}

func FuzzCommitHeader(f *testing.F) {
	salt := [format.SaltBytes]byte{1, 2, 3}
	f.Add(someCommit(9, format.BlockSize, 4, &salt))
	f.Fuzz(func(t *testing.T, b []byte) {
		h, problem := format.PeekCommit(b)
		if problem != format.CommitOK {
			return
		}
		rowsEnd := format.CommitHeaderBytes + int(h.Rows)*format.RowBytes
		if int(h.Size) > format.MaxCommitBytes || rowsEnd > int(h.Size) {
			t.Fatalf("accepted %+v", h)
		}
		if rowsEnd <= len(b) {
			b = bytes.Clone(b)
			binary.LittleEndian.PutUint32(b[8:], format.SaltedCRC(&salt, b[12:rowsEnd]))
		}
		if h.CheckHeader(b, &salt, h.FilePos, h.Generation) != format.CommitOK || len(b) < int(h.Size) {
			return
		}
		// Rows may say anything.
		c := &inspectedCommit{pos: h.FilePos, head: h, mem: b[:h.Size]}
		c.readRows(b[format.CommitHeaderBytes:])
		r := &format.Commit{Head: h, Mem: b[:h.Size]}
		r.ReadRows(b[format.CommitHeaderBytes:])
		r.Verify()
		for i := range c.rows {
			row := make([]byte, format.RowBytes)
			c.rows[i].Put(row)
			var again format.Row
			if again.Get(row); again != c.rows[i] {
				t.Fatalf("row %+v became %+v", c.rows[i], again)
			}
			if good := c.bad == nil || c.bad[i] == ""; good && c.rows[i].Kind != format.RecordMark && r.Bad != nil && r.Bad[i] {
				t.Fatalf("check accepts row %+v, recovery does not", c.rows[i])
			}
		}
		sealed := bytes.Clone(b[:h.Size])
		h.Seal(sealed, &salt)
		again, problem := format.PeekCommit(sealed)
		if problem != format.CommitOK || again != h || again.CheckHeader(sealed, &salt, h.FilePos, h.Generation) != format.CommitOK {
			t.Fatalf("%+v became %+v: %s", h, again, problem)
		}
		th, _, problem := format.ParseTrailer(sealed, &salt, h.FilePos+int64(h.Size), h.Generation)
		th.Features = h.Features
		if problem != format.CommitOK || th != h {
			t.Fatalf("trailer of %+v says %+v: %s", h, th, problem)
		}
	})
}

// FuzzWALFile: the walk over a file ends, its LSNs grow, and it stays inside.
func FuzzWALFile(f *testing.F) {
	salt := [format.SaltBytes]byte{1, 2, 3}
	two := append(someCommit(5, format.BlockSize, 4, &salt), someCommit(6, 3*format.BlockSize, 4, &salt)...)
	f.Add(two, uint64(0), uint64(0))
	torn := bytes.Clone(two)
	torn[3*format.BlockSize+50] ^= 1
	f.Add(torn, uint64(0), uint64(5))
	torn = bytes.Clone(two)
	torn[200] ^= 1
	f.Add(torn, uint64(9), uint64(0))
	f.Fuzz(func(t *testing.T, content []byte, limit, floor uint64) {
		if len(content) > 16*format.BlockSize {
			return
		}
		d := simdisk.New(1)
		file, err := d.OpenFile("/wal", os.O_CREATE|os.O_RDWR, 0o644)
		if err != nil {
			t.Fatal(err)
		}
		b := make([]byte, disk.AlignUp(len(content))+4*format.BlockSize)
		copy(b[format.BlockSize:], content)
		if _, err := file.WriteAt(b, 0); err != nil {
			t.Fatal(err)
		}
		w := &inspectedWAL{f: file, size: int64(len(b)), generation: 4, firstLSN: 5, salt: salt}
		next, visits := uint64(5), 0
		if _, err := w.walk(limit, floor, func(c *inspectedCommit) error {
			if visits++; visits > len(b)/format.BlockSize+1 {
				t.Fatal("it does not end")
			}
			if c.head.LSN != next || c.pos < format.BlockSize || c.pos+int64(c.head.Size) > w.end() {
				t.Fatalf("commit %d at %d with %d bytes, expected %d", c.head.LSN, c.pos, c.head.Size, next)
			}
			next++
			if c.lostTo != 0 {
				next = c.lostTo
			}
			return nil
		}); err != nil {
			t.Fatal(err)
		}
	})
}

// FuzzCheckpointFile: frames and what is behind damaged ones.
func FuzzCheckpointFile(f *testing.F) {
	b := (&format.CheckpointHead{Shard: 0, Number: 1}).Encode()
	entry := format.LogEntry{LogID: 7, Topic: "topic", Seq: 99, Start: 3, End: 40, HW: 39, Epoch: 5}
	for seq := range uint64(3) {
		payload := entry.AppendTo(nil)
		frame := append(make([]byte, format.FrameHeadBytes), payload...)
		(&format.FrameHead{Seq: seq + 1, ReplayLSN: 5, NextLogID: 7, LSNFloor: 9, Generation: 3, Length: uint32(len(payload)), Count: 1}).Put(frame)
		b = append(b, frame...)
	}
	f.Add(b)
	damaged := bytes.Clone(b)
	damaged[len(b)/2] ^= 1
	f.Add(damaged)
	f.Fuzz(func(t *testing.T, content []byte) {
		d := simdisk.New(1)
		file, err := d.OpenFile("/checkpoint", os.O_CREATE|os.O_RDWR, 0o644)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := file.WriteAt(content, 0); err != nil {
			t.Fatal(err)
		}
		c := &inspectedCheckpoint{size: int64(len(content))}
		if err := c.readFrames(file); err != nil {
			t.Fatal(err)
		}
		last := uint64(0)
		for i := range c.frames {
			fr := &c.frames[i]
			if fr.head.Seq <= last || fr.pos+format.FrameHeadBytes+int64(fr.head.Length) > c.size {
				t.Fatalf("frame %d after %d at %d of %d", fr.head.Seq, last, fr.pos, c.size)
			}
			last = fr.head.Seq
		}
		c.newest()
		c.resume(true)
	})
}

// FuzzIndexProblem: an index that was damaged and has a right checksum is compared with the batches all the same.
func FuzzIndexProblem(f *testing.F) {
	x := format.NewSegmentIndex(100)
	x.Add(100, 0, 5, 100)
	x.Add(120, 4096, 9, 110)
	f.Add(format.EncodeIndexFile(x, 100, 6))
	f.Fuzz(func(_ *testing.T, b []byte) {
		b = bytes.Clone(b)
		if len(b) >= 12 {
			binary.LittleEndian.PutUint32(b[8:], crc32.Checksum(b[12:], format.Castagnoli))
		}
		if x, err := format.DecodeIndexFile(b, 100, 6); err == nil {
			indexProblem(x, nil, 1<<40)
		}
	})
}
