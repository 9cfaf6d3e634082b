package legacy

import (
	"encoding/binary"
	"math/bits"
	"slices"
)

// withDescriptorChecksum returns a copy of an LZ4 frame with the right checksum of its descriptor. In format 0 Kafka
// computes that checksum over the magic number too, and ignores it when it reads. The message's CRC covers the frame.
func withDescriptorChecksum(frame []byte) []byte {
	const (
		posDescriptor   = 4
		flagContentSize = 0x08
	)
	end := posDescriptor + 2
	if len(frame) > end && frame[posDescriptor]&flagContentSize != 0 {
		end += 8
	}
	if len(frame) <= end {
		return frame // the decoder refuses it
	}
	frame = slices.Clone(frame)
	frame[end] = byte(shortXXH32(frame[posDescriptor:end]) >> 8)
	return frame
}

// shortXXH32 is xxHash32 with the seed 0, for fewer than 16 bytes.
func shortXXH32(b []byte) uint32 {
	const prime1, prime2, prime3, prime4, prime5 = 2654435761, 2246822519, 3266489917, 668265263, 374761393
	h := prime5 + uint32(len(b))
	for ; len(b) >= 4; b = b[4:] {
		h = bits.RotateLeft32(h+binary.LittleEndian.Uint32(b)*prime3, 17) * prime4
	}
	for _, c := range b {
		h = bits.RotateLeft32(h+uint32(c)*prime5, 11) * prime1
	}
	h = (h ^ h>>15) * prime2
	h = (h ^ h>>13) * prime3
	return h ^ h>>16
}
