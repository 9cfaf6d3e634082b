package compact

import (
	"crypto/rand"
	"encoding/binary"
	"math"
	"math/bits"

	"github.com/dchest/siphash"

	"millrace/engine/disk"
)

// keyOffsets maps the keys of a part of a log to the newest offset that each has there (Kafka: OffsetMap). It is one
// table of fixed size outside the heap, made for one pass. Not safe for concurrent use.
//
// A key is represented by 96 bits of its SipHash-2-4. Two keys that collide would lose a record, which has a probability of
// 10^-11 among 10^9 keys. The other 32 bits choose where the search begins. Each table has a new secret, so that producers
// cannot choose keys that collide or that all begin at the same place.
type keyOffsets struct {
	memory *disk.Slab
	slots  []byte // open addressing
	// replaced has a bit for each offset from first on, as far as it reaches. The bit is set when a newer record takes the slot.
	replaced []byte
	room     int   // number of further keys that fit in
	first    int64 // first offset, from which the others count; -1: none yet
	secret   [2]uint64
	loaded   byte // takes the result of prefetch, so that the compiler keeps its loads
}

const (
	keyHashBytes = 12
	keySlotBytes = keyHashBytes + 4 // hash, and offset - first + 1; 0: free
	// prefetchKeys is how many slots are loaded from memory at the same time.
	prefetchKeys = 16
)

// keyHash has the bits that a slot keeps in low and in the lower half of high.
type keyHash struct{ low, high uint64 }

// hashedKey is the key of a record on its way into the table.
type hashedKey struct {
	hash   keyHash
	offset int64
}

// newKeyOffsets makes a table for the keys of so many records. It has bytesMax at most, but room for a few keys in any
// case. The caller must free it.
func newKeyOffsets(records, bytesMax int64) (*keyOffsets, error) {
	bitmap := min(records/8+1, bytesMax/keySlotBytes)
	slots := max(min(records+records/2, (bytesMax-bitmap)/keySlotBytes), 16)
	size := slots * keySlotBytes
	memory, err := disk.NewSlab(int(size + bitmap))
	if err != nil {
		return nil, err
	}
	var secret [16]byte
	_, _ = rand.Read(secret[:]) // never fails
	return &keyOffsets{
		memory: memory, slots: memory.Bytes()[:size], replaced: memory.Bytes()[size : size+bitmap], room: int(slots * 9 / 10), first: -1,
		secret: [2]uint64{binary.LittleEndian.Uint64(secret[:]), binary.LittleEndian.Uint64(secret[8:])},
	}, nil
}

func (m *keyOffsets) free() { m.memory.Free() }

func (m *keyOffsets) hash(key []byte) (h keyHash) {
	h.low, h.high = siphash.Hash128(m.secret[0], m.secret[1], key)
	return h
}

// putAll notes keys, whose offsets must grow. It returns how many it has noted, which is fewer if the table has no room for the next.
func (m *keyOffsets) putAll(keys []hashedKey) int {
	for i := range keys {
		if i%prefetchKeys == 0 {
			m.prefetch(keys[i:min(i+prefetchKeys, len(keys))])
		}
		if !m.put(keys[i].hash, keys[i].offset) {
			return i
		}
	}
	return len(keys)
}

// prefetch loads the first slot of each key. The table is larger than the CPU's caches, and these loads wait for the memory together.
func (m *keyOffsets) prefetch(keys []hashedKey) {
	var sum byte
	for i := range keys {
		sum += m.slots[m.home(keys[i].hash)]
	}
	m.loaded = sum
}

func (m *keyOffsets) put(h keyHash, offset int64) bool {
	if m.first < 0 {
		m.first = offset
	}
	if offset-m.first >= math.MaxUint32 {
		return false
	}
	slot := m.find(h)
	switch after := binary.LittleEndian.Uint32(slot[keyHashBytes:]); {
	case after == 0 && m.room == 0:
		return false
	case after == 0:
		m.room--
		binary.LittleEndian.PutUint64(slot, h.low)
		binary.LittleEndian.PutUint32(slot[8:], uint32(h.high))
	case int((after-1)/8) < len(m.replaced):
		m.replaced[(after-1)/8] |= 1 << ((after - 1) % 8)
	}
	binary.LittleEndian.PutUint32(slot[keyHashBytes:], uint32(offset-m.first+1))
	return true
}

// get returns the newest offset of key, -1 if it was not seen.
func (m *keyOffsets) get(key []byte) int64 {
	after := binary.LittleEndian.Uint32(m.find(m.hash(key))[keyHashBytes:])
	if after == 0 {
		return -1
	}
	return m.first + int64(after) - 1
}

// hasNewer reports whether the key of the record at an offset has a newer one. A record from first on must have been noted itself.
func (m *keyOffsets) hasNewer(key []byte, offset int64) bool {
	if i := uint64(offset - m.first); i/8 < uint64(len(m.replaced)) {
		return m.replaced[i/8]&(1<<(i%8)) != 0
	}
	return offset < m.get(key)
}

// countReplaced returns how many records in [from, to) are known to have newer ones without a look at their keys.
func (m *keyOffsets) countReplaced(from, to int64) (n int) {
	for i, end := max(from-m.first, 0), min(to-m.first, 8*int64(len(m.replaced))); i < end; {
		width := min(8-i%8, end-i)
		n += bits.OnesCount(uint(m.replaced[i/8]>>(i%8)) & (1<<width - 1))
		i += width
	}
	return n
}

// home returns the position of the slot at which the search for a key begins.
func (m *keyOffsets) home(h keyHash) uint64 {
	at, _ := bits.Mul64(h.high, uint64(len(m.slots)/keySlotBytes))
	return at * keySlotBytes
}

// find returns the slot of a key, or the free one for it.
func (m *keyOffsets) find(h keyHash) []byte {
	for at := m.home(h); ; at += keySlotBytes {
		if at == uint64(len(m.slots)) {
			at = 0
		}
		slot := m.slots[at : at+keySlotBytes : at+keySlotBytes]
		if binary.LittleEndian.Uint32(slot[keyHashBytes:]) == 0 || binary.LittleEndian.Uint64(slot) == h.low && binary.LittleEndian.Uint32(slot[8:]) == uint32(h.high) {
			return slot
		}
	}
}
