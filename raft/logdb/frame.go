package logdb

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
)

// The layout of the journal. Everything starts at a multiple of sectorSize; blocks.go spreads it over whole blocks.
const (
	sectorSize   = 512
	headerOffset = 0
	frameOffset  = 4096

	fileMagic   = "MRRAFTJ1"
	fileVersion = 1
	frameMagic  = 0x4d52464a // "MRFJ"
	markMagic   = 0x4d524d4b // "MRMK"

	frameHeaderSize = 32
	// maxFramePayload allows one update of dragonboat, which may have several messages of the leader with up to 64
	// MiB of entries each.
	maxFramePayload = 1 << 30
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// markSectors are the offsets of the two marks in the header's block.
var markSectors = [2]int64{sectorSize, 2 * sectorSize}

// fileHeader is the first sector of a journal file. Each file has a random salt that every checksum in it covers, so
// that neither a block of an older file nor a payload made by a client can pass for a frame.
type fileHeader struct {
	generation uint64 // counts rewrites
	firstSeq   uint64 // sequence of the first frame
	salt       [16]byte
	packed     bool // the file has the layout of versions up to 0.8.0, which leave the byte after the salt zero
}

func (h fileHeader) append(b []byte) []byte {
	at := len(b)
	b = append(b, fileMagic...)
	b = binary.LittleEndian.AppendUint32(b, fileVersion)
	b = binary.LittleEndian.AppendUint64(b, h.generation)
	b = binary.LittleEndian.AppendUint64(b, h.firstSeq)
	b = append(b, h.salt[:]...)
	if !h.packed {
		b = append(b, 1)
	}
	b = append(b, make([]byte, at+sectorSize-4-len(b))...)
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b[at:], castagnoli))
}

func parseFileHeader(b []byte) (h fileHeader, err error) {
	if len(b) < sectorSize {
		return h, fmt.Errorf("file header is cut at byte %d", len(b))
	}
	if crc32.Checksum(b[:sectorSize-4], castagnoli) != binary.LittleEndian.Uint32(b[sectorSize-4:]) {
		return h, fmt.Errorf("file header checksum")
	}
	if string(b[:8]) != fileMagic {
		return h, fmt.Errorf("file magic %q", b[:8])
	}
	if v := binary.LittleEndian.Uint32(b[8:]); v != fileVersion {
		return h, fmt.Errorf("file version %d, this version reads %d", v, fileVersion)
	}
	h.generation = binary.LittleEndian.Uint64(b[12:])
	h.firstSeq = binary.LittleEndian.Uint64(b[20:])
	copy(h.salt[:], b[28:])
	h.packed = b[44] == 0
	return h, nil
}

// seed returns the checksum of the salt, with which every other checksum in the file starts.
func (h fileHeader) seed() uint32 { return crc32.Checksum(h.salt[:], castagnoli) }

// mark records up to which frame the journal was flushed. It is written after that flush and becomes durable with the
// next one. Marks use the two slots in turn, so that the previous one stays intact.
type mark struct {
	syncedSeq uint64
	end       uint64 // offset after that frame
}

// encode returns the mark, with zeros up to size.
func (m mark) encode(seed uint32, size int64) []byte {
	b := make([]byte, 0, size)
	b = binary.LittleEndian.AppendUint32(b, markMagic)
	b = binary.LittleEndian.AppendUint64(b, m.syncedSeq)
	b = binary.LittleEndian.AppendUint64(b, m.end)
	b = binary.LittleEndian.AppendUint32(b, crc32.Update(seed, castagnoli, b))
	return appendNeutralizer(b)[:size]
}

func parseMark(b []byte, seed uint32) (m mark, ok bool) {
	if len(b) < 24 || binary.LittleEndian.Uint32(b) != markMagic {
		return m, false
	}
	if crc32.Update(seed, castagnoli, b[:20]) != binary.LittleEndian.Uint32(b[20:]) {
		return m, false
	}
	return mark{syncedSeq: binary.LittleEndian.Uint64(b[4:]), end: binary.LittleEndian.Uint64(b[12:])}, true
}

// newestMark returns the newer of a file's marks at two offsets, and which of the two it is. ok is false if neither is readable.
func newestMark(b []byte, slots [2]int64, seed uint32) (newest mark, slot int, ok bool) {
	for i, at := range slots {
		if m, valid := parseMark(b[min(at, int64(len(b))):], seed); valid && m.syncedSeq >= newest.syncedSeq {
			newest, slot, ok = m, i, true
		}
	}
	return newest, slot, ok
}

// frame is one atomic write: a reader applies all of its records or none.
//
//	0  magic       4
//	4  length      4   of the payload
//	8  sequence    8   one more than the frame before
//	16 synced      8   sequence of the last frame known to be durable when this one was written
//	24 reserved    4   zero
//	28 crc         4   CRC-32C over salt, bytes 0-28 and payload
//	32 payload
//	   zeros to the next multiple of 512
type frame struct {
	seq     uint64
	synced  uint64
	payload []byte
}

// append appends the encoded frame with its padding.
func (f frame) append(b []byte, seed uint32) []byte {
	at := len(b)
	b = binary.LittleEndian.AppendUint32(b, frameMagic)
	b = binary.LittleEndian.AppendUint32(b, uint32(len(f.payload)))
	b = binary.LittleEndian.AppendUint64(b, f.seq)
	b = binary.LittleEndian.AppendUint64(b, f.synced)
	b = binary.LittleEndian.AppendUint32(b, 0)
	crc := crc32.Update(crc32.Update(seed, castagnoli, b[at:]), castagnoli, f.payload)
	b = binary.LittleEndian.AppendUint32(b, crc)
	b = append(b, f.payload...)
	return append(b, make([]byte, f.size()-(len(b)-at))...)
}

// size returns the length on disk.
func (f frame) size() int { return frameSize(len(f.payload)) }

func frameSize(payload int) int {
	return (frameHeaderSize + payload + sectorSize - 1) / sectorSize * sectorSize
}

// parseFrame decodes the frame at the start of b. The payload is a part of b.
func parseFrame(b []byte, seed uint32) (f frame, ok bool) {
	if len(b) < frameHeaderSize || binary.LittleEndian.Uint32(b) != frameMagic {
		return f, false
	}
	n := binary.LittleEndian.Uint32(b[4:])
	if n > maxFramePayload || frameSize(int(n)) > len(b) {
		return f, false
	}
	payload := b[frameHeaderSize : frameHeaderSize+int(n)]
	crc := crc32.Update(crc32.Update(seed, castagnoli, b[:28]), castagnoli, payload)
	if crc != binary.LittleEndian.Uint32(b[28:]) {
		return f, false
	}
	return frame{
		seq: binary.LittleEndian.Uint64(b[8:]), synced: binary.LittleEndian.Uint64(b[16:]), payload: payload,
	}, true
}
