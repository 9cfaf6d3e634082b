package format

import (
	"encoding/binary"

	"github.com/klauspost/crc32"

	"millrace/engine/batch"
	"millrace/engine/disk"
)

// A salvage file lies beside a segment that cannot heal as a whole. It has those of its damaged batches that other copies have
// delivered, in order, and then a CRC. Only a repair reads it. To everything else it is an unfinished file of the segment.
const (
	// SalvageSuffix follows the name of the segment's file.
	SalvageSuffix = disk.TempSuffix
	// SalvageBytesMax bounds the batches in a salvage file.
	SalvageBytesMax = 64 << 20
)

// Salvaged is a batch of a salvage file.
type Salvaged struct {
	batch.Header
	Bytes []byte
}

// EncodeSalvage appends the CRC to the batches.
func EncodeSalvage(batches []byte) []byte {
	return binary.LittleEndian.AppendUint32(batches, salvageCRC(batches))
}

func salvageCRC(b []byte) uint32 { return crc32.Checksum(b, Castagnoli) }

// ReadSalvage returns the salvaged batches of a segment, or none if their file is missing or damaged.
func ReadSalvage(fsys disk.FS, segment string) (all []Salvaged) {
	b, err := disk.ReadFile(fsys, segment+SalvageSuffix, SalvageBytesMax+crc32.Size)
	end := len(b) - crc32.Size
	if err != nil || end < 0 || binary.LittleEndian.Uint32(b[end:]) != salvageCRC(b[:end]) {
		return nil
	}
	for b = b[:end]; len(b) > 0; {
		h, err := batch.ParseHeader(b)
		if err != nil || h.Size() > len(b) {
			return nil
		}
		all, b = append(all, Salvaged{h, b[:h.Size()]}), b[h.Size():]
	}
	return all
}
