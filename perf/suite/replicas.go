package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/maphash"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/tools/millrace/bench"
)

// replicated runs a load. On a cluster it creates the topic first, checks that the replicas stay in sync, and, if check
// is set, compares them after the load. Any deviation makes the run invalid.
func (srv *server) replicated(ctx context.Context, t topicShape, check bool, load func() (*bench.Report, *observed, error)) (*bench.Report, *observed, error) {
	if !srv.cluster() || isNull(srv.system) {
		return load()
	}
	obs, err := srv.observer()
	if err != nil {
		return nil, nil, err
	}
	defer obs.close()
	before, err := obs.makeTopic(ctx, t)
	if err != nil {
		return nil, nil, err
	}
	changes := srv.sample().metrics[metricShrinks]
	watch := obs.watch(ctx, t.name, before)
	report, o, loadErr := load()
	found := watch()
	if report == nil || o == nil {
		return report, o, errors.Join(append([]error{loadErr}, asErrors(found)...)...)
	}
	if more := srv.sample().metrics[metricShrinks] - changes; more > 0 {
		found = append(found, fmt.Sprintf("replicas left the ISR %.0f times", more))
	}
	o.void = append(o.void, found...)
	if check {
		if err := obs.sameReplicas(ctx, t.name); err != nil {
			o.void = append(o.void, err.Error())
		}
	}
	return report, o, loadErr
}

// metricShrinks is the number of ISR shrinks, some of which polling may miss. For Kafka there is only polling.
const metricShrinks = "millrace_isr_shrinks_total"

func asErrors(texts []string) (all []error) {
	for _, t := range texts {
		all = append(all, errors.New(t))
	}
	return all
}

// watch polls the state of a topic until stop is called, which returns the changes.
func (o *observer) watch(ctx context.Context, topic string, before *topicState) (stop func() []string) {
	ctx, cancel := context.WithCancel(ctx)
	var changes []string
	var watching sync.WaitGroup
	watching.Go(func() {
		for ctx.Err() == nil && len(changes) == 0 {
			if now, err := o.state(ctx, topic); err == nil {
				changes = changed(before, now)
			}
			sleep(ctx, replicaPoll)
		}
	})
	return func() []string {
		cancel()
		watching.Wait()
		return changes
	}
}

// changed describes the changes of leaders and in-sync replicas.
func changed(before, now *topicState) (changes []string) {
	for _, i := range slices.Sorted(maps.Keys(before.partitions)) {
		was, is := before.partitions[i], now.partitions[i]
		switch {
		case is == nil:
			changes = append(changes, fmt.Sprintf("partition %d has gone", i))
		case is.leader != was.leader || is.epoch != was.epoch || !slices.Equal(is.isr, was.isr):
			changes = append(changes, fmt.Sprintf("partition %d was: %v, and became: %v", i, was, is))
		}
	}
	return changes
}

// contents has the end offset of a replica and a hash of all its batches.
type contents struct {
	end int64
	sum uint64
}

// sameReplicas reads every replica of a topic from its broker, up to the leader's end offset, and returns an error if one
// is not equal to the leader, byte for byte.
func (o *observer) sameReplicas(ctx context.Context, topic string) error {
	s, err := o.state(ctx, topic)
	if err != nil {
		return err
	}
	admin := kadm.NewClient(o.client)
	starts, startErr := admin.ListStartOffsets(ctx, topic)
	ends, endErr := admin.ListEndOffsets(ctx, topic)
	if err := errors.Join(startErr, endErr, starts.Error(), ends.Error()); err != nil {
		return err
	}
	seed := maphash.MakeSeed()
	for _, i := range slices.Sorted(maps.Keys(s.partitions)) {
		start, _ := starts.Lookup(topic, i)
		end, _ := ends.Lookup(topic, i)
		p := s.partitions[i]
		leader, err := o.read(ctx, p.leader, s.id, topic, i, start.Offset, end.Offset, seed)
		if err != nil {
			return fmt.Errorf("partition %d on its leader %d: %w", i, p.leader, err)
		}
		for _, id := range p.replicas {
			if id == p.leader {
				continue
			}
			follower, err := o.read(ctx, id, s.id, topic, i, start.Offset, end.Offset, seed)
			if err != nil {
				return fmt.Errorf("partition %d on broker %d: %w", i, id, err)
			}
			if follower != leader {
				return fmt.Errorf("partition %d on broker %d is not what its leader %d holds", i, id, p.leader)
			}
		}
	}
	return nil
}

const (
	readBytes = 8 << 20
	// followTimeout is the time limit for a follower to get the leader's high watermark.
	followTimeout = 10 * time.Second
)

// read reads a replica from one broker, leader or follower. Followers return records only up to the high watermark that
// they know, which may lag for a moment.
func (o *observer) read(ctx context.Context, broker int32, id kadm.TopicID, topic string, partition int32, from, to int64, seed maphash.Seed) (contents, error) {
	var sum maphash.Hash
	sum.SetSeed(seed)
	c := contents{end: from}
	moved := time.Now()
	for c.end < to {
		req := kmsg.NewPtrFetchRequest()
		req.MaxWaitMillis, req.MinBytes, req.MaxBytes = 100, 1, readBytes
		t := kmsg.NewFetchRequestTopic()
		t.Topic, t.TopicID = topic, id
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.FetchOffset, p.PartitionMaxBytes = partition, c.end, readBytes
		t.Partitions = append(t.Partitions, p)
		req.Topics = append(req.Topics, t)
		answer, err := o.client.Broker(int(broker)).RetriableRequest(ctx, req)
		if err != nil {
			return c, err
		}
		data, err := fetched(answer.(*kmsg.FetchResponse))
		if err != nil && !kerr.IsRetriable(err) {
			return c, err
		}
		before := c.end
		if c.end, err = walk(data, c.end, to, &sum); err != nil {
			return c, err
		}
		switch {
		case c.end > before:
			moved = time.Now()
		case time.Since(moved) > followTimeout:
			return c, fmt.Errorf("it shows offsets up to %d, %d are acknowledged", c.end, to)
		case ctx.Err() != nil:
			return c, ctx.Err()
		}
	}
	c.sum = sum.Sum64()
	return c, nil
}

// fetched returns the records of the only partition in a response.
func fetched(resp *kmsg.FetchResponse) ([]byte, error) {
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return nil, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return nil, errors.New("no partition in the answer")
	}
	p := &resp.Topics[0].Partitions[0]
	return p.RecordBatches, kerr.ErrorForCode(p.ErrorCode)
}

// The offsets in a record batch of the length and the last offset delta, the size of the fields up to the length, and the
// minimum size of a batch.
const (
	batchLengthAt = 8
	batchHead     = 12
	batchLastAt   = 23
	batchLeast    = 61
)

var errBatch = errors.New("a batch that is none")

// walk adds the complete batches in data below the offset to to the hash, and returns the offset after them. The last
// batch in data may be truncated.
func walk(data []byte, next, to int64, sum *maphash.Hash) (int64, error) {
	for len(data) >= batchHead && next < to {
		size := batchHead + int(binary.BigEndian.Uint32(data[batchLengthAt:]))
		if size < batchLeast {
			return next, errBatch
		}
		if size > len(data) {
			break
		}
		base, last := int64(binary.BigEndian.Uint64(data)), int64(binary.BigEndian.Uint32(data[batchLastAt:]))
		if base != next {
			return next, fmt.Errorf("%w: offset %d where %d was due", errBatch, base, next)
		}
		_, _ = sum.Write(data[:size]) // never fails
		next, data = base+last+1, data[size:]
	}
	return next, nil
}
