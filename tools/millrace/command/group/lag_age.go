package group

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/broker/monitor/lag"
	"millrace/tools/millrace/internal/permitted"
)

const (
	// ageFetches is the number of concurrent fetches of addAges.
	ageFetches = 8
	// ageFetchBytes is the size of one of them. A broker sends the first batch even if it is larger.
	ageFetchBytes = 4 << 10
)

// unread is the part of a partition that a group has not read.
type unread struct {
	topicPartition
	from, end int64
}

// addAges sets the lag in time of each line. It fetches one batch for each partition with unread records, which needs the
// permission to read the topic. An age that cannot be fetched stays nil.
func addAges(ctx context.Context, client *kgo.Client, groups map[string]describedGroup) {
	lines, topics := map[unread][]*groupLag{}, map[string]bool{}
	for _, g := range groups {
		for i := range g.lines {
			switch l := &g.lines[i]; {
			case l.lag == int64(0):
				l.age = time.Duration(0)
			case l.lag != nil:
				u := l.unread()
				lines[u], topics[u.topic] = append(lines[u], l), true
			}
		}
	}
	if len(lines) == 0 {
		return
	}
	details, err := kadm.NewClient(client).ListTopicsWithInternal(ctx, slices.Collect(maps.Keys(topics))...)
	if err != nil {
		return
	}
	readable := permitted.OnTopics(ctx, client, kmsg.ACLOperationRead, details.Names()...)
	now, slots := time.Now(), make(chan struct{}, ageFetches)
	var fetching sync.WaitGroup
	defer fetching.Wait()
	for u, same := range lines {
		if !readable[u.topic] {
			continue
		}
		slots <- struct{}{}
		fetching.Go(func() {
			defer func() { <-slots }()
			topic := details[u.topic]
			oldest := lag.Oldest(u.from, u.end, func(offset int64) ([]byte, error) { return FetchBatches(ctx, client, &topic, u.partition, offset) })
			for _, l := range same {
				if age := lag.AgeBehind(l.lost, oldest, now); age != lag.Unknown {
					l.age = age
				}
			}
		})
	}
}

// unread must be called only for a line with a lag.
func (l *groupLag) unread() unread {
	from, end := lag.Position(orUnknown(l.committed), l.start), orUnknown(l.end)
	if end == lag.Unknown { // a share group's lag comes from its coordinator
		end = from + orUnknown(l.lag) - l.lost
	}
	return unread{topicPartition{l.topic.(string), l.partition.(int32)}, from, end}
}

// FetchBatches returns the first record batches from an offset on, without waiting for new ones.
func FetchBatches(ctx context.Context, client *kgo.Client, topic *kadm.TopicDetail, partition int32, offset int64) ([]byte, error) {
	detail, ok := topic.Partitions[partition]
	if !ok || detail.Leader < 0 {
		return nil, kerr.LeaderNotAvailable
	}
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = partition, offset, ageFetchBytes
	t := kmsg.NewFetchRequestTopic()
	t.Topic, t.TopicID, t.Partitions = topic.Topic, topic.ID, []kmsg.FetchRequestTopicPartition{p}
	req := kmsg.NewPtrFetchRequest()
	req.MaxBytes, req.Topics = ageFetchBytes, []kmsg.FetchRequestTopic{t}
	resp, err := req.RequestWith(ctx, client.Broker(int(detail.Leader)))
	if err != nil {
		return nil, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return nil, errors.New("the fetch response omits the partition")
	}
	fetched := &resp.Topics[0].Partitions[0]
	return fetched.RecordBatches, kerr.ErrorForCode(fetched.ErrorCode)
}
