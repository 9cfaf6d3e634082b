package broker_test

import (
	"testing"

	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The first responses are full, so only the front of the session is read. No response may have less than fits all the
// same, and a record in a partition that had none must arrive too.
func TestALargeSessionWithABacklogIsReadFromItsFront(t *testing.T) {
	const front, partitions, each = 256, 512, 8
	b, _ := testcluster.StartBroker(t, t.TempDir())
	testcluster.CreateTopic(t, testcluster.Client(t, b), "t", partitions)
	c, records := testcluster.Dial(t, b), testcluster.Batch(100)
	produce := func(to ...int32) {
		req := testcluster.ProduceRequest("t", 1, records)
		req.Topics[0].Partitions = nil
		for _, p := range to {
			req.Topics[0].Partitions = append(req.Topics[0].Partitions, kmsg.ProduceRequestTopicPartition{Partition: p, Records: records})
		}
		c.Produce(req)
	}
	var all, backlog []int32
	for p := range int32(partitions) {
		if all = append(all, p); p%4 != 0 {
			backlog = append(backlog, p)
		}
	}
	produce(backlog...)
	req := testcluster.FetchRequest(12, "t", all...)
	req.SessionEpoch, req.MaxBytes = 0, int32(each*len(records)+1)
	offsets := map[int32]int64{}
	fetch := func() (batches, answered int) {
		resp := c.Fetch(req, testcluster.ClientPatience)
		var served []int32
		for _, topic := range resp.Topics {
			for _, p := range topic.Partitions {
				if answered++; len(p.RecordBatches) > 0 {
					n := len(p.RecordBatches) / len(records)
					served, batches = append(served, p.Partition), batches+n
					offsets[p.Partition] += int64(n)
				}
			}
		}
		req.SessionID, req.SessionEpoch, req.Topics = resp.SessionID, req.SessionEpoch+1, testcluster.FetchRequest(12, "t", served...).Topics
		for i, p := range served {
			req.Topics[0].Partitions[i].FetchOffset = offsets[p]
		}
		return batches, answered
	}
	fetch()
	produce(backlog...)
	if _, answered := fetch(); answered != front {
		t.Errorf("the response has the new high watermark of %d partitions, want only those of the front", answered)
	}
	produce(0)
	for left := 2*len(backlog) + 1 - 2*each; left > 0; {
		batches, _ := fetch()
		if batches != min(left, each) {
			t.Fatalf("a response has %d batches, and %d were left", batches, left)
		}
		left -= batches
	}
	if offsets[0] != 1 || len(offsets) != len(backlog)+1 {
		t.Errorf("records of %d partitions have arrived, %d of the first", len(offsets), offsets[0])
	}
}

func TestThePartitionsOfAFetchSessionAreCounted(t *testing.T) {
	b, _ := testcluster.StartBroker(t, t.TempDir())
	testcluster.CreateTopic(t, testcluster.Client(t, b), "t", 3)
	c, req := testcluster.Dial(t, b), testcluster.FetchRequest(12, "t", 0, 1)
	req.SessionEpoch, req.MaxWaitMillis = 0, 0
	fetch := func(partitions ...int32) {
		t.Helper()
		req.Topics = testcluster.FetchRequest(12, "t", partitions...).Topics
		resp := c.Fetch(req, testcluster.ClientPatience)
		if resp.ErrorCode != 0 || resp.SessionID == 0 {
			t.Fatalf("error %d, session %d", resp.ErrorCode, resp.SessionID)
		}
		req.SessionID, req.SessionEpoch = resp.SessionID, req.SessionEpoch+1
	}
	counted := func(want int) {
		t.Helper()
		if b.FetchSessionPartitions() != want {
			t.Errorf("%d partitions are counted, want %d", b.FetchSessionPartitions(), want)
		}
	}
	fetch(0, 1)
	fetch(1)
	fetch()
	fetch(2)
	counted(3)
	req.ForgottenTopics = []kmsg.FetchRequestForgottenTopic{{Topic: "t", Partitions: []int32{0, 2}}}
	fetch()
	counted(1)
}
