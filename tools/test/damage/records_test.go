package damage

import (
	"context"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/internal/testkit/must"
)

// record is what a consumer gets at an offset.
type record struct {
	key       string
	value     uint32 // its checksum
	tombstone bool
}

func recordOf(r *kgo.Record) record {
	return record{string(r.Key), crc32.ChecksumIEEE(r.Value), r.Value == nil}
}

// ledger has the committed records of each partition by their offsets.
type ledger map[partition]map[int64]record

func (l ledger) add(records []*kgo.Record) {
	for _, r := range records {
		p := partition{r.Topic, r.Partition}
		if l[p] == nil {
			l[p] = map[int64]record{}
		}
		l[p][r.Offset] = recordOf(r)
	}
}

// produce writes one batch of two records to each partition, and returns them with their offsets.
func (c *cluster) produce(client *kgo.Client, partitions []partition, round int) (records []*kgo.Record) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), *patience)
	defer cancel()
	results := make(chan error, 2*len(partitions))
	for _, p := range partitions {
		for i := range 2 {
			r := newRecord(p, 2*round+i)
			records = append(records, r)
			client.Produce(ctx, r, func(_ *kgo.Record, err error) { results <- err })
		}
	}
	must.OK(c.t, client.Flush(ctx))
	for range records {
		must.OK(c.t, <-results)
	}
	return records
}

// reading is what a consumer with read_committed has got of a partition.
type reading struct {
	records []*kgo.Record
	next    int64
	err     error // nil once it has reached the end
}

// read consumes partitions from offset 0 on. With an id it moves their lead to that node; with 0 it follows the leaders.
func (c *cluster) read(partitions []partition, id int32) map[partition]*reading {
	all := map[partition]*reading{}
	for _, p := range partitions {
		all[p] = &reading{err: fmt.Errorf("node %d does not become the leader, with all replicas in sync", id)}
	}
	open := maps.Clone(all)
	_ = c.retry(func(ctx context.Context) error { // each reading has its own error
		var pending []partition
		if id != 0 {
			pending, _ = c.lead(ctx, slices.Collect(maps.Keys(open)), on(id))
		}
		m, err := c.admin.Metadata(ctx)
		if err != nil {
			return err
		}
		var fetches sync.WaitGroup
		for p, r := range open {
			topic := m.Topics[p.topic]
			leader := topic.Partitions[p.index].Leader
			if leader > 0 && (id == 0 || id == leader) && !slices.Contains(pending, p) {
				fetches.Go(func() { r.err = r.fetch(ctx, c.client.Broker(int(leader)), p, topic.ID) })
			}
		}
		fetches.Wait()
		if maps.DeleteFunc(open, func(_ partition, r *reading) bool { return r.err == nil }); len(open) > 0 {
			return errPending
		}
		return nil
	})
	return all
}

// fetch reads on until the end or an error.
func (r *reading) fetch(ctx context.Context, broker *kgo.Broker, p partition, topicID [16]byte) error {
	for {
		req, part := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
		part.Partition, part.FetchOffset, part.PartitionMaxBytes = p.index, r.next, 1<<20
		req.IsolationLevel, req.MinBytes, req.MaxWaitMillis = 1, 1, 50
		req.Topics = []kmsg.FetchRequestTopic{{Topic: p.topic, TopicID: topicID, Partitions: []kmsg.FetchRequestTopicPartition{part}}}
		resp, err := req.RequestWith(ctx, broker)
		if err != nil {
			return fmt.Errorf("offset %d: %w", r.next, err)
		}
		if len(resp.Topics) == 0 {
			return fmt.Errorf("offset %d: error %d", r.next, resp.ErrorCode)
		}
		o := kgo.ProcessFetchPartitionOpts{Offset: r.next, IsolationLevel: kgo.ReadCommitted(), Topic: p.topic, Partition: p.index}
		got, next := kgo.ProcessFetchPartition(o, &resp.Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
		r.records, r.next = append(r.records, got.Records...), next
		switch {
		case got.Err != nil:
			if r.next = o.Offset; len(got.Records) > 0 { // with its error about a magic byte, franz-go would skip an offset
				r.next = got.Records[len(got.Records)-1].Offset + 1
			}
			return fmt.Errorf("offset %d: %w", r.next, got.Err)
		case next >= got.HighWatermark:
			return nil
		case next == o.Offset:
			return fmt.Errorf("offset %d: no records, although the partition ends at %d", next, got.HighWatermark)
		}
	}
}
