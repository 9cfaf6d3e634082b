package batch

import (
	"fmt"
	"math/rand/v2"
	"testing"
)

// eventBatch has records like an application's events: names that repeat, numbers that do not.
func eventBatch(codec Codec, uncompressed int) []byte {
	r := rand.New(rand.NewPCG(1, 2))
	b := NewBuilder(0, -1)
	b.SetCodec(codec)
	for i := int32(0); int(i)*256 < uncompressed; i++ {
		value := fmt.Appendf(nil, `{"id":"%016x","user":%d,"event":"page_view","path":"/products/%d/reviews","ms":%d,"agent":"Mozilla/5.0 (X11; Linux x86_64)","session":"%016x%016x"}`,
			r.Uint64(), r.IntN(1e6), r.IntN(5000), r.IntN(900), r.Uint64(), r.Uint64())
		b.AppendAt(i, 1_700_000_000_000+int64(i), fmt.Appendf(nil, "user-%d", r.IntN(1e6)), append(value, value[:40]...), nil)
	}
	return b.Build()
}

func BenchmarkInspect(b *testing.B) {
	rules := anyRecord
	for _, codec := range codecs {
		for _, size := range []int{1 << 10, 16 << 10, 64 << 10, 256 << 10, 1 << 20, 8 << 20} {
			raw := eventBatch(codec, size)
			b.Run(fmt.Sprintf("%v/%dK", codec, size>>10), func(b *testing.B) {
				b.SetBytes(int64(size))
				b.ReportAllocs()
				for b.Loop() {
					if _, bad, err := Inspect(raw, &rules, 256<<20); err != nil || bad != nil {
						b.Fatal(bad, err)
					}
				}
			})
		}
	}
}

func BenchmarkPlainRecord(b *testing.B) {
	const count = 250
	for _, headers := range [][]RecordHeader{nil, {{Key: "traceparent", Value: make([]byte, 55)}, {Key: "type", Value: []byte("event")}}} {
		builder := NewBuilder(0, -1)
		for i := range count {
			builder.Append(1_700_000_000_000+int64(i/50), fmt.Appendf(nil, "user-%d", i*i), make([]byte, 180+i%20), headers)
		}
		raw := builder.Build()
		b.Run(fmt.Sprintf("headers=%d", len(headers)), func(b *testing.B) {
			for b.Loop() {
				if _, bad, err := Inspect(raw, &anyRecord, NoLimit); err != nil || bad != nil {
					b.Fatal(bad, err)
				}
			}
			b.ReportMetric(float64(b.Elapsed())/float64(b.N*count), "ns/record")
		})
	}
}
