package main

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/tools/millrace/bench"
)

const shareGroup = "clients"

// dry is the longest time that a consumer waits for a record.
const dry = 30 * time.Second

// shares measures a share group. Each of its consumers acquires and accepts the records of the topic one by one.
func shares(ctx context.Context, o *options) (*bench.Report, error) {
	if err := o.fromStart(ctx); err != nil {
		return nil, err
	}
	seen := &accepted{offsets: map[int32]map[int64]bool{}}
	tasks := make([]task, o.clients)
	for i := range tasks {
		results := make(chan error, 1)
		consumer, err := o.client(kgo.ShareGroup(shareGroup), kgo.ConsumeTopics(o.topic), kgo.ShareMaxRecords(1), kgo.ShareMaxRecordsStrict(),
			kgo.FetchMaxBytes(int32(o.fetchBytes)), kgo.ShareAckCallback(func(_ *kgo.Client, r kgo.ShareAckResults) { results <- r.Error() }))
		if err != nil {
			return nil, err
		}
		defer consumer.Close()
		tasks[i] = func(ctx context.Context) (int, error) {
			waiting, cancel := context.WithTimeout(ctx, dry)
			defer cancel()
			fetches := consumer.PollRecords(waiting, 1)
			if err := fetches.Err(); err != nil {
				return 0, fmt.Errorf("the backlog may be too short: %w", err)
			}
			for _, r := range fetches.Records() {
				r.Ack(kgo.AckAccept)
				if err := consumer.FlushAcks(ctx); err != nil {
					return 0, err
				}
				if err := <-results; err != nil {
					return 0, err
				}
				seen.add(r)
			}
			return fetches.NumRecords(), nil
		}
	}
	report, err := o.measure(ctx, "shares", tasks)
	if err != nil {
		return nil, err
	}
	report.Verify = &bench.Verification{Acknowledged: report.Acked, Found: seen.records, Duplicates: seen.again, OK: seen.again == 0 && seen.records == report.Acked}
	return report, nil
}

// fromStart makes the group start at the oldest record. By default it gets only records that are written after its start.
func (o *options) fromStart(ctx context.Context) error {
	client, err := o.client()
	if err != nil {
		return err
	}
	defer client.Close()
	r := kmsg.NewPtrIncrementalAlterConfigsRequest()
	group := kmsg.NewIncrementalAlterConfigsRequestResource()
	group.ResourceType, group.ResourceName = kmsg.ConfigResourceTypeGroupConfig, shareGroup
	config := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
	config.Name, config.Value = "share.auto.offset.reset", kadm.StringPtr("earliest")
	group.Configs = append(group.Configs, config)
	r.Resources = append(r.Resources, group)
	answer, err := r.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	if code := answer.Resources[0].ErrorCode; code != 0 {
		return fmt.Errorf("settings of the group: error %d", code)
	}
	return nil
}

// accepted has the records whose acceptance the broker has confirmed.
type accepted struct {
	mu      sync.Mutex               // guards the fields below
	offsets map[int32]map[int64]bool // by partition
	records int64
	again   int64 // records that had been accepted before
}

func (a *accepted) add(r *kgo.Record) {
	a.mu.Lock()
	defer a.mu.Unlock()
	known := a.offsets[r.Partition]
	if known == nil {
		known = map[int64]bool{}
		a.offsets[r.Partition] = known
	}
	a.records++
	if known[r.Offset] {
		a.again++
	}
	known[r.Offset] = true
}
