package broker

import (
	"testing"
	"time"

	"millrace/internal/testkit/eventually"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestEveryAdvertisedVersionIsDecodable(t *testing.T) {
	for _, a := range apis {
		req := kmsg.RequestForKey(a.key)
		if req == nil {
			t.Fatalf("api key %d is unknown to kmsg", a.key)
		}
		if a.max > req.MaxVersion() {
			t.Errorf("%s: version %d is advertised, kmsg knows %d", kmsg.NameForKey(a.key), a.max, req.MaxVersion())
		}
		set := 0
		for _, on := range []bool{a.raw != nil, a.inline != nil, a.blocking != nil} {
			if on {
				set++
			}
		}
		if set != 1 {
			t.Errorf("%s has %d handlers", kmsg.NameForKey(a.key), set)
		}
	}
}

// Many topics and partitions, as large clients have them, are not too much.
func TestShapesLetLargeRequestsPass(t *testing.T) {
	t.Parallel()
	m := kmsg.NewPtrMetadataRequest()
	o := kmsg.NewPtrOffsetFetchRequest()
	g := kmsg.NewOffsetFetchRequestGroup()
	for range 50_000 {
		mt := kmsg.NewMetadataRequestTopic()
		mt.Topic = kmsg.StringPtr("a-topic")
		m.Topics = append(m.Topics, mt)
		gt := kmsg.NewOffsetFetchRequestGroupTopic()
		gt.Topic, gt.Partitions = "a-topic", []int32{0, 1, 2}
		g.Topics = append(g.Topics, gt)
	}
	o.Groups = append(o.Groups, g)
	for _, req := range []kmsg.Request{m, o} {
		row := lookup(req.Key())
		for v := row.min; v <= row.max; v++ {
			req.SetVersion(v)
			if err := row.shapes[v-row.min].Check(req.AppendTo(nil), v >= row.flexible); err != nil {
				t.Errorf("%s version %d: %v", kmsg.NameForKey(row.key), v, err)
			}
		}
	}
}

func FuzzShape(f *testing.F) {
	for i := range apis {
		f.Add(uint8(i), uint8(0), kmsg.RequestForKey(apis[i].key).AppendTo(nil))
	}
	f.Fuzz(func(t *testing.T, api, version uint8, body []byte) {
		row := &apis[int(api)%len(apis)]
		if row.shapes == nil {
			return
		}
		j := int(version) % len(row.shapes)
		v := row.min + int16(j)
		if row.shapes[j].Check(body, v >= row.flexible) != nil {
			return
		}
		req := kmsg.RequestForKey(row.key)
		req.SetVersion(v)
		start := time.Now()
		_ = req.ReadFrom(body)
		if took := time.Since(start); took > eventually.Patience {
			t.Errorf("%s version %d: decoding %d bytes took %v", kmsg.NameForKey(row.key), v, len(body), took)
		}
	})
}

func TestListTransactionsRunsOffTheEventLoops(t *testing.T) {
	if lookup(int16(kmsg.ListTransactions)).blocking == nil {
		t.Error("the pattern is compiled on an event loop")
	}
}
