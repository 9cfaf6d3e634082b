package batch

import (
	"encoding/binary"

	"github.com/klauspost/crc32"
)

// stampRereadMax is the size up to which reading a batch again is cheaper than correcting its CRC.
const stampRereadMax = 4 << 10

// Stamp is SetLogAppendTime for a whole batch b whose CRC is right, and also updates its header h. It takes less than a
// microsecond whatever the size of the batch, and changes only the first HeaderSize bytes.
func (h *Header) Stamp(b []byte, millis int64) {
	if len(b) <= stampRereadMax {
		SetLogAppendTime(b, millis)
	} else {
		// A CRC is linear: the change that the header makes to it does not depend on the records, only on their length.
		covered := b[posAttributes:HeaderSize]
		change := crc32.Checksum(covered, castagnoli)
		b[posAttributes+1] |= attrLogAppendTime
		binary.BigEndian.PutUint64(b[posMaxTimestamp:], uint64(millis))
		change ^= crc32.Checksum(covered, castagnoli)
		binary.BigEndian.PutUint32(b[posCRC:], binary.BigEndian.Uint32(b[posCRC:])^afterBytes(change, len(b)-HeaderSize))
	}
	h.Attributes |= attrLogAppendTime
	h.MaxTimestamp, h.CRC = millis, binary.BigEndian.Uint32(b[posCRC:])
}

// afterBytes returns what the difference of two CRCs becomes when the same n bytes are appended to both messages.
func afterBytes(difference uint32, n int) uint32 {
	for k := 0; n > 0; k, n = k+1, n>>1 {
		if n&1 != 0 {
			difference = multiply(difference, byteShifts[k])
		}
	}
	return difference
}

// byteShifts[k] is the polynomial x^(8·2^k), which moves a CRC over 2^k bytes.
var byteShifts = func() (shifts [32]uint32) {
	shifts[0] = 1 << (31 - 8)
	for k := 1; k < len(shifts); k++ {
		shifts[k] = multiply(shifts[k-1], shifts[k-1])
	}
	return shifts
}()

// multiply multiplies two polynomials modulo that of CRC-32C. As in the CRC, the highest bit is the coefficient of x^0.
func multiply(a, b uint32) (product uint32) {
	for ; a != 0; a <<= 1 {
		product ^= b & -(a >> 31)
		b = b>>1 ^ crc32.Castagnoli&-(b&1)
	}
	return product
}
