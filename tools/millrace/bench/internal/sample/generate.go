package sample

import (
	"fmt"
	"math/rand/v2"

	"millrace/engine/batch"
)

// Shape describes generated batches.
type Shape struct {
	Records   int // of a batch
	ValueSize int
	JSON      bool // values are events of a web shop instead of random bytes
	Keys      int  // size of the set from which keys are drawn; 0 means no keys
	Headers   int  // of a record
	Codec     batch.Codec
}

// The limits of a generated sample. It is too varied for the broker's branch predictor to learn, and quick to build.
const (
	generatedBatches = 1024
	generatedBytes   = 4 << 20 // before compression
)

const (
	recordsPerMilli = 50
	firstEventMilli = 1_750_000_000_000
	users           = 1_000_000 // of events without keys
)

// Generate returns at least one batch of a shape. The batches are the same in every call.
func Generate(s Shape) []Batch {
	source := rand.NewChaCha8([32]byte{2})
	g := generator{Shape: s, source: source, random: rand.New(source), headers: make([]batch.RecordHeader, s.Headers)}
	for i := range g.headers {
		g.headers[i].Key = fmt.Sprintf("header-%d", i)
	}
	var all []Batch
	var c compressor
	for size := 0; size < generatedBytes && len(all) < generatedBatches; {
		b := g.batch()
		size += len(b.Data)
		b.Data = c.compress(b.Data, s.Codec)
		all = append(all, b)
	}
	return all
}

type generator struct {
	Shape
	source  *rand.ChaCha8
	random  *rand.Rand
	headers []batch.RecordHeader
}

// batch returns the next batch, uncompressed.
func (g *generator) batch() (b Batch) {
	builder := batch.NewBuilder(0, -1)
	var key []byte
	value := make([]byte, g.ValueSize)
	for i := range g.Records {
		b.Span = int64(i / recordsPerMilli)
		user := g.random.IntN(users)
		if g.Keys > 0 {
			user = g.random.IntN(g.Keys)
			key = fmt.Appendf(key[:0], "user-%d", user)
		}
		if g.JSON {
			for value = value[:0]; len(value) < g.ValueSize; {
				value = g.appendEvent(value, user, firstEventMilli+b.Span)
			}
			value = value[:g.ValueSize]
		} else {
			_, _ = g.source.Read(value) // never fails
		}
		for k := range g.headers {
			g.headers[k].Value = fmt.Appendf(g.headers[k].Value[:0], "%08x", g.random.Uint32())
		}
		builder.Append(firstEventMilli+b.Span, key, value, g.headers)
		b.Payload += len(key) + len(value)
	}
	b.Data = builder.Build()
	return b
}

// appendEvent appends a JSON object of a little more than 200 bytes.
func (g *generator) appendEvent(dst []byte, user int, millis int64) []byte {
	one := func(of ...string) string { return of[g.random.IntN(len(of))] }
	return fmt.Appendf(dst, `{"id":"%016x","time":%d,"user":"user-%d","type":%q,"url":"https://shop.example/products/%d",`+
		`"country":%q,"price":%.2f,"currency":"EUR","app":"storefront","version":"4.2"}`,
		g.random.Uint64(), millis, user, one("page_view", "click", "add_to_cart", "search", "purchase"), g.random.IntN(5000),
		one("DE", "US", "BR", "IN", "JP", "FR"), 100*g.random.Float64())
}
