package replication

import (
	"bytes"
	"sync"
	"testing"

	"millrace/engine"
	"millrace/engine/batch"
	"millrace/internal/testkit/eventually"
)

// TestPartsOfABatchAreJoined: in the pieces in which its spans lie, whatever the parts' size is.
func TestPartsOfABatchAreJoined(t *testing.T) {
	b := batch.NewBuilder(7, 3)
	b.Append(1, []byte("key"), bytes.Repeat([]byte("0123456789abc"), 1000), nil)
	whole := b.Build()
	for _, n := range []int{61, 1000, len(whole) - 1, len(whole)} {
		in := &leaderStream{}
		for at := 0; at < len(whole); at += n {
			spans := []engine.Span{
				{Mem: whole[:700], Len: 700, Owner: noOwner{}},
				{Mem: whole[700:5000], Len: 4300, Owner: noOwner{}},
				{Mem: whole[5000:], Len: len(whole) - 5000, Owner: noOwner{}},
			}
			part, err := takeRange([]byte("before"), spans, at, min(n, len(whole)-at))
			if err != nil {
				t.Fatal(err)
			}
			got, err := in.join(part[len("before"):])
			if err != nil {
				t.Fatal(err)
			}
			if last := at+n >= len(whole); last != (got != nil) || last && !bytes.Equal(got, whole) {
				t.Fatalf("parts of %d bytes: %d bytes after the one at %d", n, len(got), at)
			}
		}
		if _, err := in.join(whole[:100]); err != nil {
			t.Fatal(err)
		}
		if _, err := in.join(whole); err == nil {
			t.Error("more than the batch has was taken")
		}
	}
}

// TestLargeBatchesReachFollowers: in parts, beside small ones of another partition, and again from the beginning when the connection breaks.
func TestLargeBatchesReachFollowers(t *testing.T) {
	t.Parallel()
	nodes := wire(t, 2, 2, smallEngine(), engine.LogConfig{SegmentBytes: 1 << 20})
	var producers sync.WaitGroup
	for k := range 2 {
		p := nodes[0].parts[key(k)]
		if err := p.lead(1, []int32{1}); err != nil {
			t.Fatal(err)
		}
		producers.Go(func() {
			for i := 0; i < 5+100*k; {
				size := partsFrom + i*partBytes/3
				if k > 0 {
					size = 100
				}
				ok, err := p.append(size)
				if err != nil {
					t.Error(err)
					return
				}
				if ok {
					i++
					continue
				}
				room := make(chan struct{})
				p.log.OnRoom(func() { close(room) })
				<-room
			}
		})
	}
	eventually.True(t, "a connection", func() bool { return nodes[1].parts[key(1)].log.AppendedEnd() > 0 })
	nodes[1].listen.breakAll()
	producers.Wait()
	for k, end := range []int64{5, 105} {
		eventually.True(t, "all records", func() bool { return nodes[1].parts[key(k)].HighWatermark() == end })
		sameLogs(t, nodes[0].parts[key(k)], nodes[1].parts[key(k)])
	}
}

type noOwner struct{}

func (noOwner) Release() {}
