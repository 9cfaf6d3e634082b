package partitioner

import (
	"hash/crc32"
	"hash/fnv"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Hash is one way to map keys to partitions.
type Hash struct {
	Name string
	// Partition returns the partition of a key that is not nil.
	Partition kgo.PartitionerHasher
	aliases   []string // values of librdkafka's setting "partitioner"
}

// hashes has Java's first. Read-only.
var hashes = []Hash{
	{"murmur2", murmur2, []string{"murmur2_random"}},
	{"crc32", kgo.SaramaHasher(crc32.ChecksumIEEE), []string{"consistent", "consistent_random"}},
	{"fnv1a", kgo.SaramaCompatHasher(fnv1a), []string{"fnv1a_random"}},
}

// franzGo has no state for records with keys. The library does not export its murmur2.
var franzGo = kgo.StickyKeyPartitioner(nil).ForTopic("")

func murmur2(key []byte, partitions int) int {
	return franzGo.Partition(&kgo.Record{Key: key}, partitions)
}

func fnv1a(key []byte) uint32 {
	h := fnv.New32a()
	_, _ = h.Write(key) // it never fails
	return h.Sum32()
}

// Named returns the hash with this name.
func Named(name string) (Hash, bool) {
	i := slices.IndexFunc(hashes, func(h Hash) bool { return h.Name == name || slices.Contains(h.aliases, name) })
	if i < 0 {
		return Hash{}, false
	}
	return hashes[i], true
}

// convincingKeys is the number of different keys that a hash does not explain by chance.
const convincingKeys = 16

// Evidence collects which hashes explain the partitions of some keys. Its zero value has seen no key.
type Evidence struct {
	refuted uint8           // bit i is set if hashes[i] maps some key to another partition
	keys    map[string]bool // up to convincingKeys
}

// Add notes a key in one of so many partitions. It ignores an empty key, which librdkafka does not hash.
func (e *Evidence) Add(key []byte, partition int32, partitions int) {
	if len(key) == 0 {
		return
	}
	for i, h := range hashes {
		if e.refuted&(1<<i) == 0 && h.Partition(key, partitions) != int(partition) {
			e.refuted |= 1 << i
		}
	}
	if e.keys == nil {
		e.keys = map[string]bool{}
	}
	if len(e.keys) < convincingKeys {
		e.keys[string(key)] = true
	}
}

// Unexplained reports whether no hash explains all keys.
func (e *Evidence) Unexplained() bool { return e.refuted == 1<<len(hashes)-1 }

// Doubtful reports whether Java's hash does not explain all keys, and another one at most by chance.
func (e *Evidence) Doubtful() bool {
	return e.Unexplained() || e.refuted&1 != 0 && len(e.keys) < convincingKeys
}
