package e2e

import (
	"bytes"
	"encoding/binary"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"millrace/broker/protocol/errcode"
	"millrace/engine/batch"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
	"millrace/internal/testkit/testcluster"
	"millrace/internal/testkit/testseed"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// slowBatch returns a batch of one record that goes to a checker.
func slowBatch(now int64) []byte {
	return sent{codec: batch.Gzip, count: 1, value: make([]byte, 1<<20)}.build(now)
}

func TestPipelinedRequestsKeepTheirOrderWhereverTheyAreChecked(t *testing.T) {
	t.Parallel()
	a, r := testcluster.NewCaller(t), testseed.Rand(t)
	now, noise := a.Broker.Now().UnixMilli(), make([]byte, 60<<10)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
	batches := [][]byte{counted(2)(slowBatch(now)), slowBatch(now)} // only the first one is invalid
	for codec := batch.None; codec <= batch.Zstd; codec++ {
		batches = append(batches, sent{codec: codec, count: 1}.build(now), sent{codec: codec, count: 1, value: noise}.build(now))
	}
	var requests []kmsg.Request
	for range 120 {
		req := testcluster.ProduceRequest(testcluster.CallerTopic, -1, nil)
		req.Topics[0].Partitions = make([]kmsg.ProduceRequestTopicPartition, 1+r.IntN(4))
		for i := range req.Topics[0].Partitions {
			req.Topics[0].Partitions[i].Records = batches[r.IntN(len(batches))]
		}
		if requests = append(requests, req); r.IntN(15) == 0 {
			requests = append(requests, testcluster.LatestOffsets(0))
		}
	}
	next := testcluster.FirstOffset(a.Call(testcluster.LatestOffsets(0)))
	for i, resp := range a.Pipeline(requests...) {
		req, ok := requests[i].(*kmsg.ProduceRequest)
		if !ok {
			if end := testcluster.FirstOffset(resp); end != next {
				t.Fatalf("request %d sees the end %d, want %d", i, end, next)
			}
			continue
		}
		for j, part := range req.Topics[0].Partitions {
			code, offset := int16(errcode.InvalidRecord), int64(-1)
			if !bytes.Equal(part.Records, batches[0]) {
				code, offset, next = errcode.None, next, next+1
			}
			if got := resp.(*kmsg.ProduceResponse).Topics[0].Partitions[j]; got.ErrorCode != code || got.BaseOffset != offset {
				t.Fatalf("request %d, batch %d: error %d and offset %d, want %d and %d", i, j, got.ErrorCode, got.BaseOffset, code, offset)
			}
		}
	}
}

func TestWaitingRequestsWithoutAcks(t *testing.T) {
	t.Parallel()
	a := testcluster.NewCaller(t)
	now := a.Broker.Now().UnixMilli()
	end := func() int64 { return testcluster.FirstOffset(a.Call(testcluster.LatestOffsets(0))) }
	unacked := func(raw []byte) kmsg.Request { return testcluster.ProduceRequest(testcluster.CallerTopic, 0, raw) }
	before, leaves, fails := end(), testcluster.CallerOf(t, a.Broker), testcluster.CallerOf(t, a.Broker)

	leaves.Send(slices.Repeat([]kmsg.Request{unacked(slowBatch(now))}, 10)...)
	must.OK(t, leaves.Conn.Close())
	eventually.True(t, "the batches of a producer that has left are appended", func() bool { return end() == before+10 })

	fails.Send(unacked(counted(2)(slowBatch(now))), unacked(testcluster.Batch(1)))
	fails.Conn.WantClosed()
	if r := produceVersioned(a, 9, testcluster.CallerTopic, testcluster.Batch(1)); r.BaseOffset != before+10 {
		t.Errorf("%d batches were appended behind a refused one", r.BaseOffset-before-10)
	}
}

func TestABatchThatJavaCannotDecompressIsStoredInAnotherForm(t *testing.T) {
	t.Parallel()
	a := testcluster.NewCaller(t)
	for _, size := range []int{10, 60 << 10} { // the event loop begins with the first one
		raw := sent{count: 1, value: make([]byte, size)}.build(a.Broker.Now().UnixMilli())
		records := raw[batch.HeaderSize:]
		linked := binary.LittleEndian.AppendUint32([]byte("\x04\x22\x4d\x18\x40\x40\xc0"), uint32(len(records))|1<<31)
		raw = slices.Concat(raw[:batch.HeaderSize], linked, records, make([]byte, 4))
		binary.BigEndian.PutUint32(raw[8:], uint32(len(raw)-12))
		topic := a.Topic()
		testcluster.WantCode(t, "linked lz4 blocks", produceVersioned(a, 9, topic, flagged(byte(batch.LZ4))(raw)).ErrorCode, nil)

		stored := a.Call(testcluster.FetchRequest(12, topic, 0)).(*kmsg.FetchResponse).Topics[0].Partitions[0].RecordBatches
		h, err := batch.Validate(stored)
		must.OK(t, err)
		_, _, err = batch.InspectPortable(stored, &h, &batch.Rules{NewestMillis: math.MaxInt64}, batch.NoLimit)
		must.OK(t, err)
		if got, err := batch.Decompress(nil, stored[batch.HeaderSize:], batch.LZ4, 1<<20); err != nil || !bytes.Equal(got, records) {
			t.Errorf("a value of %d bytes: other records are stored: %v", size, err)
		}
	}
}
