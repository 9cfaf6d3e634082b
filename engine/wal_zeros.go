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
		n := min(int64(min(lane.Piece(), len(zeroChunk))), to-off)
		pass := lane.Enter(int(n))
		began := s.e.now()
		_, err := f.WriteAt(zeroChunk[:n], off)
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
