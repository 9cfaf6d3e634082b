package records

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/command/connect"
	"millrace/tools/millrace/command/selection"
)

// Topics get partitions and are deleted while consume runs. The client reads only the partitions that it was given, and reports a
// deletion as an error of each fetch, or not at all.

// watchInterval is how often consume asks for the metadata of its topics.
const watchInterval = 2 * time.Second

// topicState is what the metadata says about a topic. The zero value stands for one that does not exist.
type topicState struct {
	id         [16]byte
	partitions int32
}

// lookAt returns the state of some topics, and leaves out those about which it learns nothing. It bypasses the client's cache.
func lookAt(ctx context.Context, r kmsg.Requestor, topics []string) map[string]topicState {
	states, req := map[string]topicState{}, kmsg.NewPtrMetadataRequest()
	for _, name := range topics {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	if len(topics) == 0 { // that would ask for all
		return states
	}
	resp, err := req.RequestWith(ctx, r)
	if err != nil {
		return states
	}
	for _, t := range resp.Topics {
		if t.Topic != nil && (t.ErrorCode == 0 || t.ErrorCode == kerr.UnknownTopicOrPartition.Code) {
			states[*t.Topic] = topicState{t.TopicID, int32(len(t.Partitions))}
		}
	}
	return states
}

// topicWatch compares the topics of a consume with their metadata. Only the channel is shared with its goroutine.
type topicWatch struct {
	known   map[string]topicState
	dropped map[string]bool
	suspect []string // missing at the last look
	looks   chan map[string]topicState
}

// start looks at the topics in the background, so that a broker that hangs delays no record.
func (w *topicWatch) start(ctx context.Context, o *connect.ClientOptions, client *kgo.Client, topics []string) (stop func()) {
	ctx, stop = context.WithCancel(ctx)
	w.looks, topics = make(chan map[string]topicState), slices.Clone(topics)
	go func() {
		for {
			select {
			case <-ctx.Done():
				return
			case <-time.After(watchInterval):
			}
			looking, cancel := o.Within(ctx)
			select {
			case <-ctx.Done():
			case w.looks <- lookAt(looking, client, topics):
			}
			cancel()
		}
	}()
	return stop
}

// missingIn returns the known topics that a look has not found, or has found with another id.
func (w *topicWatch) missingIn(look map[string]topicState) (missing []string) {
	for _, topic := range slices.Sorted(maps.Keys(look)) {
		if was, now := w.known[topic], look[topic]; was.partitions > 0 && (now.partitions == 0 || now.id != was.id) {
			missing = append(missing, topic)
		}
	}
	return missing
}

// changes does not wait. It returns the topics that two looks in a row have missed, since one broker may not know a new topic
// yet, and the partitions that were added.
func (w *topicWatch) changes() (deleted []string, added map[string][]int32) {
	var look map[string]topicState
	select {
	case look = <-w.looks:
	default:
		return nil, nil
	}
	missing := w.missingIn(look)
	for _, topic := range missing {
		if _, again := slices.BinarySearch(w.suspect, topic); again {
			deleted = append(deleted, topic)
		}
		delete(look, topic)
	}
	w.suspect, added = missing, map[string][]int32{}
	for topic, now := range look {
		was := w.known[topic]
		if w.dropped[topic] || now.partitions <= was.partitions {
			continue
		}
		for p := was.partitions; p < now.partitions; p++ {
			added[topic] = append(added[topic], p)
		}
		w.known[topic] = now
	}
	return deleted, added
}

// withoutDeleted takes the first look at the topics, and runs plan. It runs it again if it has failed and topics of a pattern
// are gone, unless none is left.
func (c *consumer) withoutDeleted(ctx context.Context, client *kgo.Client, plan func() error) error {
	c.watch.known = lookAt(ctx, client, c.topics)
	gone := slices.DeleteFunc(slices.Clone(c.topics), func(topic string) bool {
		state, seen := c.watch.known[topic]
		return !seen || state.partitions > 0 || slices.Contains(c.named, topic)
	})
	for {
		if err := c.drop(client, gone, nil); err != nil || len(c.topics) == 0 {
			return err
		}
		err := plan()
		if err == nil {
			return nil
		}
		if gone = c.watch.missingIn(lookAt(ctx, client, c.topics)); len(gone) == 0 {
			return err
		}
	}
}

// follow applies the changes of the topics.
func (c *consumer) follow(client *kgo.Client, ends map[selection.Place]int64) error {
	deleted, added := c.watch.changes()
	switch {
	case len(added) == 0, c.exitAtEnd, c.partitions != nil:
	case c.group != "":
		client.ForceMetadataRefresh() // the leader of the group then assigns them
	default:
		starts := map[string]map[int32]kgo.Offset{}
		for _, topic := range slices.Sorted(maps.Keys(added)) {
			starts[topic] = map[int32]kgo.Offset{}
			for _, p := range added[topic] {
				if _, planned := c.next[selection.Place{Topic: topic, Partition: p}]; !planned {
					starts[topic][p] = kgo.NewOffset().AtStart()
				}
			}
			if len(starts[topic]) > 0 {
				cli.Notef(c.notices, "%s now has %d partitions; the new ones are read from their start", topic, c.watch.known[topic].partitions)
			}
		}
		client.AddConsumePartitions(starts)
	}
	return c.drop(client, deleted, ends)
}

// startAdded lets a group read the partitions that were added after a look from their start, even with --from end. They may
// get records before they are assigned.
func startAdded(look map[string]topicState) func(context.Context, map[string]map[int32]kgo.Offset) (map[string]map[int32]kgo.Offset, error) {
	return func(_ context.Context, offsets map[string]map[int32]kgo.Offset) (map[string]map[int32]kgo.Offset, error) {
		for topic, partitions := range offsets {
			for p, offset := range partitions {
				if had := look[topic].partitions; had > 0 && p >= had && offset.EpochOffset().Offset < 0 {
					partitions[p] = kgo.NewOffset().AtStart()
				}
			}
		}
		return offsets, nil
	}
}

func isUnknownTopic(err error) bool {
	return errors.Is(err, kerr.UnknownTopicID) || errors.Is(err, kerr.UnknownTopicOrPartition)
}

// dropReported drops the topics that are missing, if a poll has reported an unknown topic.
func (c *consumer) dropReported(ctx context.Context, o *connect.ClientOptions, client *kgo.Client, fetches kgo.Fetches, ends map[selection.Place]int64) error {
	if !slices.ContainsFunc(fetches.Errors(), func(e kgo.FetchError) bool { return isUnknownTopic(e.Err) && !c.watch.dropped[e.Topic] }) {
		return nil
	}
	ctx, cancel := o.Within(ctx)
	defer cancel()
	return c.drop(client, c.watch.missingIn(lookAt(ctx, client, c.topics)), ends)
}

// drop stops reading deleted topics. It fails for one that was named, and if nothing is left to wait for.
func (c *consumer) drop(client *kgo.Client, deleted []string, ends map[selection.Place]int64) error {
	if len(deleted) == 0 {
		return nil
	}
	if c.watch.dropped == nil {
		c.watch.dropped = map[string]bool{}
	}
	for _, topic := range deleted {
		if slices.Contains(c.named, topic) {
			return fmt.Errorf("the topic %s was deleted", topic)
		}
		cli.Notef(c.notices, "the topic %s was deleted, and is no longer read", topic)
		c.watch.dropped[topic] = true
		delete(c.watch.known, topic)
	}
	c.topics = slices.DeleteFunc(slices.Clone(c.topics), func(topic string) bool { return c.watch.dropped[topic] })
	maps.DeleteFunc(ends, func(at selection.Place, _ int64) bool { return c.watch.dropped[at.Topic] })
	if len(c.topics) == 0 && !c.exitAtEnd {
		return errors.New("all topics that were being read are deleted")
	}
	client.PurgeTopicsFromClient(deleted...)
	return nil
}

// noteDeleted names the deleted topics of a share group, whose member goes on by itself.
func (c *consumer) noteDeleted() {
	deleted, _ := c.watch.changes()
	for _, topic := range deleted {
		cli.Notef(c.notices, "the topic %s was deleted", topic)
		delete(c.watch.known, topic)
	}
}
