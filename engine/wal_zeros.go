package engine

import (
	"millrace/engine/disk"
	"millrace/engine/internal/gate"
)

// zeroChunk is what new WAL files are filled with. Read only.
var zeroChunk = disk.AlignedAlloc(writeBytesMax)

// writeZeros durably overwrites a range of whole blocks of a WAL file, in pieces that pass the gate.
func (s *Shard) writeZeros(f disk.File, from, to int64, class gate.Class) error {
	for off := from; off < to; {
		lane := writeLane(s, s.load.gate, class)
		n := min(int64(max(min(lane.Piece(), len(zeroChunk)), lane.Single())), to-off)
		pass := lane.Enter(int(n))
		began := s.e.now()
		err := writeZeroChunks(f, off, int(n))
		if pass.Leave(); err != nil {
			return err
		}
		if n >= runBytesMin {
			s.stats.zeroWrites.Record(n, began, s.e.now())
		} else {
			s.stats.zeroWrites.Add(n, s.e.now().Sub(began)) // a small piece would overstate the device's cost for a byte
		}
		off += n
	}
	return f.Fdatasync()
}

// writeZeroChunks writes n zeros in one call.
func writeZeroChunks(f disk.File, off int64, n int) error {
	if n <= len(zeroChunk) {
		_, err := f.WriteAt(zeroChunk[:n], off)
		return err
	}
	var parts [][]byte
	for ; n > 0; n -= len(zeroChunk) {
		parts = append(parts, zeroChunk[:min(n, len(zeroChunk))])
	}
	return f.WritevAt(parts, off)
}
