package logdb

import (
	"encoding/binary"
	"hash/crc32"
	"slices"
)

// The page cache writes whole blocks, and a disk may garble those that are in flight at a power cut. So the header, each mark and each
// frame have their own blocks, and no write touches a block that a start depends on.
//
// Versions up to 0.8.0 pack all of these into sectors, and expect frames without gaps from frameOffset on. They can read a file with
// blocks too, because what it adds has no effect on them:
//
//   - A frame is filled up with a record that removes a replica which cannot exist.
//   - The blocks of the marks lie in such a record, in the first frame. A mark leaves the checksum of that frame as it is.
//   - The sectors after the header keep the marks of the moment at which the file was made.
const (
	blockSize       = 4096
	markBlockOffset = frameOffset + blockSize // two slots, one block each
	markFrameEnd    = markBlockOffset + 2*blockSize

	// paddingHeaderSize is the length of a padding record without its body, whose length takes two bytes.
	paddingHeaderSize = 5
)

// unit returns the size that the file's writes are multiples of.
func (h fileHeader) unit() int64 {
	if h.packed {
		return sectorSize
	}
	return blockSize
}

// markSlots returns the offsets of the two marks that appends update.
func (h fileHeader) markSlots() [2]int64 {
	if h.packed {
		return markSectors
	}
	return [2]int64{markBlockOffset, markBlockOffset + blockSize}
}

// frameEnd returns the offset after a frame that begins at pos, with its padding. pos may lie inside a block if a version up to 0.8.0 has
// continued the file.
func (h fileHeader) frameEnd(pos int64, payload int) int64 {
	return (pos + int64(frameSize(payload)) + h.unit() - 1) &^ (h.unit() - 1)
}

// padded returns a payload that is longer by gap bytes, which is 0 or between 512 bytes and 16 KiB. It does not change the memory of
// payload, which the journal and its copy share.
func padded(payload []byte, gap int64) []byte {
	if gap == 0 {
		return payload
	}
	return appendRecord(slices.Clip(payload), recordRemoved, nodeID{}, make([]byte, gap-paddingHeaderSize))
}

// markFramePayload returns the payload of the frame that holds the marks.
func markFramePayload() []byte { return padded(nil, markFrameEnd-frameOffset-frameHeaderSize) }

// appendNeutralizer appends four bytes with which b has the same effect on any CRC-32C around it as zeros of that length. They are the
// remainder of b's division by the polynomial, so that the whole has none.
func appendNeutralizer(b []byte) []byte {
	return binary.LittleEndian.AppendUint32(b, ^crc32.Update(^uint32(0), castagnoli, b))
}
