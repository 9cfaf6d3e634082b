package e2e

import (
	"testing"

	"millrace/broker/config"
	"millrace/broker/protocol/errcode"
	"millrace/engine/batch"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestRecordsOfCompressedBatchesHaveALimit(t *testing.T) {
	t.Parallel()
	a := testcluster.NewCaller(t)
	c := testcluster.Client(t, a.Broker)
	testcluster.CreateTopic(t, c, "as-sent", 1, config.MaxRecordBytes, "107")
	testcluster.CreateTopic(t, c, "recompressed", 1, config.MaxRecordBytes, "107", config.CompressionType, "gzip")
	for _, topic := range []string{"as-sent", "recompressed"} {
		for _, codec := range []batch.Codec{batch.None, batch.Gzip, batch.Snappy, batch.LZ4, batch.Zstd} {
			for _, size := range []int{100, 101, 500_000} { // the record has 7 bytes more
				b := batch.NewBuilder(0, 0)
				b.SetCodec(codec)
				b.Append(0, nil, make([]byte, 100), nil)
				b.Append(0, nil, make([]byte, size), nil)
				req, want := testcluster.ProduceRequest(topic, -1, b.Build()), errcode.None
				if req.Version = 9; codec != batch.None && size > 100 {
					want = errcode.InvalidRecord
				}
				if r := a.Call(req).(*kmsg.ProduceResponse).Topics[0].Partitions[0]; r.ErrorCode != want {
					t.Errorf("%s, %v, %d bytes: %+v", topic, codec, size, r)
				}
			}
		}
	}
}
