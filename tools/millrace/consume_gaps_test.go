package main

import (
	"encoding/binary"
	"hash/crc32"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/internal/testkit/must"
)

// batchAt returns the batch of one offset. It is empty if value is, as repair and compaction leave it.
func batchAt(offset int64, value string) []byte {
	b := kmsg.RecordBatch{FirstOffset: offset, Magic: 2, ProducerID: -1}
	if value != "" {
		r := kmsg.Record{Value: []byte(value)}
		r.Length = int32(len(r.AppendTo(nil)) - 1)
		b.NumRecords, b.Records = 1, r.AppendTo(nil)
	}
	b.Length = int32(len(b.AppendTo(nil)) - 12)
	raw := b.AppendTo(nil)
	binary.BigEndian.PutUint32(raw[17:], crc32.Checksum(raw[21:], crc32.MakeTable(crc32.Castagnoli)))
	return raw
}

func TestConsumeEndsIfTheLastOffsetsHaveNoRecords(t *testing.T) {
	t.Parallel()
	values := []string{"first", "", "third", "", ""}
	c, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "a"))
	must.OK(t, err)
	defer c.Close()
	s := shell{t, c.ListenAddrs()[0]}
	s.run("produce", "a", "0", "1", "2", "3", "4")
	c.ControlKey(int16(kmsg.Fetch), func(r kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		asked := r.(*kmsg.FetchRequest).Topics
		if len(asked) == 0 || asked[0].Partitions[0].FetchOffset >= int64(len(values)) {
			return nil, nil, false // the fake waits at the end
		}
		at, p := asked[0].Partitions[0].FetchOffset, kmsg.NewFetchResponseTopicPartition()
		p.HighWatermark, p.RecordBatches = int64(len(values)), batchAt(at, values[at])
		resp := r.ResponseKind().(*kmsg.FetchResponse)
		resp.Topics = []kmsg.FetchResponseTopic{{Topic: "a", TopicID: asked[0].TopicID, Partitions: []kmsg.FetchResponseTopicPartition{p}}}
		return resp, nil, true
	})
	if got := s.run("consume", "a", "--from", "start", "-e"); got != "first\nthird\n" {
		t.Errorf("consumed %q", got)
	}
}
