package producers

import (
	"cmp"
	"math/bits"
	"slices"
	"time"

	"millrace/engine/batch"
)

// Observation is the result of a window on one broker. Nodes send it to each other with gob, so fields must keep their names.
type Observation struct {
	Length   time.Duration
	Node     Node
	Usages   []Usage
	Unlisted int64 // batches
	// Refusal says why the broker was not watched. The other fields are empty then.
	Refusal string
}

// Usage has the totals of one client and topic.
type Usage struct {
	Client Client
	Topic  string
	Requests
	Batches
}

// Requests has the totals of one or more connections.
type Requests struct {
	Connections           int
	Count, InFlightSum    int64
	InFlightMax           int
	Time, Busy, Throttled time.Duration
	Checking, Stalled     time.Duration
	ProduceVersion        int16
	// Held is the time in which no request was in the broker, and the client had all records of the next one. Fresh counts the
	// requests that did not linger. Both are 0 for timestamps that do not fit the broker's clock.
	Held  time.Duration
	Fresh int64
	// Yielding is the time for which the connections waited for their turns.
	Yielding time.Duration
}

// Batches has the totals of the batches that one or more connections sent to one topic.
type Batches struct {
	Accepted, Refused, Records int64
	Bytes                      [batch.Zstd + 1]int64 // by codec
	LastError, Acks            int16
	Idempotent, Transactional  bool
	Caching                    bool // the topic has write caching
	TopicPartitions            int
	Written                    partitionSet
	// Streams counts the pairs of a connection and a partition. A client fills one batch at a time for each.
	Streams int
	// Largest is the size of the largest batch, and LikeKafkaJS says that a batch had that library's header.
	Largest     int
	LikeKafkaJS bool
}

// partitionBits is the size of a partitionSet. Higher partitions share their bits with lower ones.
const partitionBits = 1024

type partitionSet [partitionBits / 64]uint64

// add reports whether the partition is new in the set.
func (s *partitionSet) add(partition int32) bool {
	i := uint32(partition) % partitionBits
	isNew := s[i/64]&(1<<(i%64)) == 0
	s[i/64] |= 1 << (i % 64)
	return isNew
}

func (s *partitionSet) size() (n int) {
	for _, word := range s {
		n += bits.OnesCount64(word)
	}
	return n
}

func (r *Requests) add(o *Requests) {
	r.Connections += o.Connections
	r.Count += o.Count
	r.InFlightSum += o.InFlightSum
	r.InFlightMax = max(r.InFlightMax, o.InFlightMax)
	r.Time += o.Time
	r.Busy += o.Busy
	r.Throttled += o.Throttled
	r.Checking += o.Checking
	r.Stalled += o.Stalled
	r.ProduceVersion = o.ProduceVersion
	r.Held += o.Held
	r.Fresh += o.Fresh
	r.Yielding += o.Yielding
}

func (b *Batches) add(o *Batches) {
	if o.Accepted > 0 || b.Accepted == 0 {
		b.Acks, b.Idempotent, b.Transactional = o.Acks, o.Idempotent, o.Transactional
	}
	b.Accepted += o.Accepted
	b.Refused += o.Refused
	b.Records += o.Records
	for codec, n := range o.Bytes {
		b.Bytes[codec] += n
	}
	b.LastError = cmp.Or(o.LastError, b.LastError)
	b.Caching = b.Caching || o.Caching
	b.TopicPartitions = max(b.TopicPartitions, o.TopicPartitions)
	for i, word := range o.Written {
		b.Written[i] |= word
	}
	b.Streams += o.Streams
	b.Largest = max(b.Largest, o.Largest)
	b.LikeKafkaJS = b.LikeKafkaJS || o.LikeKafkaJS
}

func (b *Batches) bytes() (sum int64) {
	for _, n := range b.Bytes {
		sum += n
	}
	return sum
}

// rowKey identifies a row of a Report.
type rowKey struct {
	Client
	topic string
}

// usagesMax bounds the rows of an Observation and of a Report.
const usagesMax = 1000

// combine adds up the usages of each client and topic. It returns the usagesMax with the most bytes, the largest first,
// and the number of batches of the others.
func combine(all []Usage) (kept []Usage, unlisted int64) {
	index := map[rowKey]int{}
	for i := range all {
		u := &all[i]
		if at, seen := index[rowKey{u.Client, u.Topic}]; seen {
			kept[at].Requests.add(&u.Requests)
			kept[at].Batches.add(&u.Batches)
			continue
		}
		index[rowKey{u.Client, u.Topic}] = len(kept)
		kept = append(kept, *u)
	}
	slices.SortFunc(kept, func(a, b Usage) int {
		return cmp.Or(cmp.Compare(b.bytes(), a.bytes()), cmp.Compare(a.Client.ClientID, b.Client.ClientID), cmp.Compare(a.Topic, b.Topic))
	})
	for i := usagesMax; i < len(kept); i++ {
		unlisted += kept[i].Accepted + kept[i].Refused
	}
	return kept[:min(len(kept), usagesMax)], unlisted
}
