package bench

import (
	"encoding/binary"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A record's value: id of the run (8 bytes), record number (8), time since the start of the run at which it was due
// in ns (8), then filler that depends on run and number. All integers are big endian.
const headerSize = 24

// fillerPoolSize is the size of the random bytes from which fillers are taken. They are random, so that compression
// has no effect and a damaged byte is detected. Options.JSON replaces them with text.
const fillerPoolSize = 1 << 20

// payload creates and recognizes the records of one run. It is safe for concurrent use.
type payload struct {
	run   uint64
	began time.Time
	size  int
	pool  []byte
	keys  [][]byte
}

func newPayload(run uint64, began time.Time, size, keys int) *payload {
	p := &payload{run: run, began: began, size: size, pool: make([]byte, fillerPoolSize+size)}
	random := rand.NewChaCha8([32]byte{1})
	_, _ = random.Read(p.pool) // never fails
	for i := range keys {
		p.keys = append(p.keys, strconv.AppendInt([]byte("key-"), int64(i), 10))
	}
	return p
}

// header is the decoded header of a value.
type header struct {
	number uint64
	due    time.Duration // since the run began
}

func (p *payload) filler(number uint64) []byte {
	// Fibonacci hashing spreads adjacent numbers over the pool.
	at := ((number ^ p.run) * 0x9e3779b97f4a7c15) >> (64 - 20)
	return p.pool[at : int(at)+p.size-headerSize]
}

// fill sets r to the record with a number. Its value is in buf.
func (p *payload) fill(r *kgo.Record, buf []byte, number uint64, due time.Time) {
	p.put(buf, number, due)
	*r = kgo.Record{Value: buf}
	if len(p.keys) > 0 {
		r.Key = p.keys[number%uint64(len(p.keys))]
	}
}

// put writes the value with a number to buf, which has the run's message size.
func (p *payload) put(buf []byte, number uint64, due time.Time) {
	p.putHeader(buf, number, due)
	copy(buf[headerSize:], p.filler(number))
}

// putHeader writes the header of a value.
func (p *payload) putHeader(buf []byte, number uint64, due time.Time) {
	binary.BigEndian.PutUint64(buf, p.run)
	binary.BigEndian.PutUint64(buf[8:], number)
	binary.BigEndian.PutUint64(buf[16:], uint64(due.Sub(p.began)))
}

// parse decodes a value's header. ok is false if the value is not of this run.
func (p *payload) parse(value []byte) (h header, ok bool) {
	if len(value) < headerSize || binary.BigEndian.Uint64(value) != p.run {
		return header{}, false
	}
	return header{number: binary.BigEndian.Uint64(value[8:]), due: time.Duration(binary.BigEndian.Uint64(value[16:]))}, true
}

// intact reports whether a value of this run is unchanged.
func (p *payload) intact(value []byte) bool {
	h, ok := p.parse(value)
	return ok && len(value) == p.size && string(value[headerSize:]) == string(p.filler(h.number))
}
