package topic

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/broker/protocol/tagged"
	"millrace/internal/logging"
	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/command/connect"
	"millrace/tools/millrace/command/selection"
	"millrace/tools/millrace/internal/permitted"
	"millrace/tools/millrace/internal/promise"
)

func newTopicDescribe(o *connect.ClientOptions) *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use: "describe TOPIC...", Short: "Show the partitions of topics: leader, replicas, offsets, size", Args: cli.AtLeast(1),
		Long: `Show the partitions of topics. ISR lists the in-sync replicas, all of which have a record before it is acknowledged with
acks=all. ELR lists the eligible leader replicas: they have left the ISR, and still have every
acknowledged record. OFFLINE lists the replicas on unreachable nodes. EPOCH is the leader epoch. LEADER is -1 if there is no leader.
PROMISE is flushed if records are on disk before they are acknowledged, and cached if they are only in memory by then (write.caching).
That column needs the permission DescribeConfigs. millrace config describe topic:NAME shows the settings.
` + selection.PatternsHelp,
		RunE: func(cmd *cobra.Command, args []string) error {
			return o.Client(cmd.Context(), func(ctx context.Context, client *kgo.Client) error {
				admin := kadm.NewClient(client)
				topics, err := selection.ExpandTopics(ctx, admin, args, cmd.ErrOrStderr())
				if err != nil {
					return err
				}
				details, err := admin.ListTopics(ctx, topics...)
				if err != nil {
					return err
				}
				// What the broker cannot say is left out; the rest is worth showing.
				starts, ends := startsAndEnds(ctx, admin, topics)
				set := kadm.TopicsSet{}
				for _, d := range details {
					set.Add(d.Topic, d.Partitions.Numbers()...)
				}
				var sizes kadm.DescribedAllLogDirs
				if permitted.OnCluster(ctx, client, kmsg.ACLOperationDescribe) {
					sizes, _ = admin.DescribeAllLogDirs(ctx, set)
				}
				elr := eligibleReplicas(ctx, client, topics, cmd.ErrOrStderr())
				promises := promise.OfTopics(ctx, client, topics...)
				t := cli.NewTable("TOPIC", "PARTITION", "LEADER", "EPOCH", "REPLICAS", "ISR", "ELR", "OFFLINE", "START", "END", "BYTES", "PROMISE")
				err = connect.Each(topics, func(topic string) error {
					d, ok := details[topic]
					if !ok {
						return fmt.Errorf("%s: %w", topic, connect.Explain(kerr.UnknownTopicOrPartition, ""))
					}
					if d.Err != nil {
						return fmt.Errorf("%s: %w", topic, connect.Explain(d.Err, ""))
					}
					for _, p := range d.Partitions.Sorted() {
						isr, offline := append([]int32{}, p.ISR...), append([]int32{}, p.OfflineReplicas...) // none is [] in JSON, not null
						t.Row(topic, p.Partition, p.Leader, p.LeaderEpoch, p.Replicas, isr, elr.of(topic, p.Partition), offline,
							offsetCell(starts, topic, p.Partition), offsetCell(ends, topic, p.Partition), sizeCell(sizes, p.Leader, topic, p.Partition),
							promiseCell(promises, topic))
					}
					return nil
				})
				if err != nil && len(t.Rows) == 0 {
					return err
				}
				return errors.Join(t.Write(cmd.OutOrStdout(), asJSON), err)
			})
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

// offsetsPatience limits the retries for a leader that does not serve, so that the other columns get their time.
const offsetsPatience = 5 * time.Second

func startsAndEnds(ctx context.Context, admin *kadm.Client, topics []string) (starts, ends kadm.ListedOffsets) {
	ctx, cancel := context.WithTimeout(ctx, offsetsPatience)
	defer cancel()
	var asking sync.WaitGroup
	asking.Go(func() { starts, _ = admin.ListStartOffsets(ctx, topics...) })
	ends, _ = admin.ListEndOffsets(ctx, topics...)
	asking.Wait()
	return starts, ends
}

func offsetCell(l kadm.ListedOffsets, topic string, partition int32) any {
	if o, ok := l.Lookup(topic, partition); ok && o.Err == nil {
		return o.Offset
	}
	return nil
}

func promiseCell(promises map[string]string, topic string) any {
	if p, ok := promises[topic]; ok {
		return p
	}
	return nil
}

func sizeCell(dirs kadm.DescribedAllLogDirs, broker int32, topic string, partition int32) any {
	if p, ok := dirs[broker].LookupPartition(topic, partition); ok {
		return p.Size
	}
	return nil
}

// eligible are the eligible leader replicas by topic and partition; nil if the broker does not tell them.
type eligible map[string]map[int32][]int32

func (e eligible) of(topic string, partition int32) any {
	if e == nil {
		return nil
	}
	return e[topic][partition]
}

// eligibleReplicas asks for the ELR of topics. Brokers before KIP-966 do not know the question. It notes the partitions that
// wait for other nodes after a crash.
func eligibleReplicas(ctx context.Context, client *kgo.Client, topics []string, notes io.Writer) eligible {
	found := eligible{}
	var waiting logging.Names
	defer func() {
		if waiting.Len() > 0 {
			fmt.Fprintf(notes, "these partitions have no leader after a crash, and wait for the nodes in brackets (millrace cluster status says more): %s\n", &waiting)
		}
	}()
	req := kmsg.NewPtrDescribeTopicPartitionsRequest()
	for _, name := range topics {
		topic := kmsg.NewDescribeTopicPartitionsRequestTopic()
		topic.Topic = name
		req.Topics = append(req.Topics, topic)
	}
	for {
		resp, err := req.RequestWith(ctx, client)
		if err != nil {
			return nil
		}
		for i := range resp.Topics {
			t := &resp.Topics[i]
			if t.Topic == nil || t.ErrorCode != 0 {
				continue
			}
			if found[*t.Topic] == nil {
				found[*t.Topic] = map[int32][]int32{}
			}
			for _, p := range t.Partitions {
				found[*t.Topic][p.Partition] = append([]int32{}, p.EligibleLeaderReplicas...)
				if nodes := tagged.Awaited(&p); len(nodes) > 0 {
					waiting.Add(func() string { return fmt.Sprintf("%s:%d %v", *t.Topic, p.Partition, nodes) })
				}
			}
		}
		next := resp.NextCursor
		if next == nil || len(resp.Topics) == 0 {
			return found
		}
		req.Cursor = &kmsg.DescribeTopicPartitionsRequestCursor{Topic: next.Topic, Partition: next.Partition}
	}
}
