package group

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/command/connect"
)

// NewTxnCommand returns the command millrace txn.
func NewTxnCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "txn", GroupID: cli.GroupClient, Short: "List, describe and abort transactions, and find those that hang", RunE: cli.NeedSubcommand}
	o := new(connect.ClientOptions).Register(cmd)
	cmd.AddCommand(newTxnList(o), newTxnDescribe(o), newTxnAbort(o), newTxnFindHanging(o))
	return cmd
}

func newTxnList(o *connect.ClientOptions) *cobra.Command {
	var asJSON bool
	var states []string
	cmd := &cobra.Command{
		Use: "list", Aliases: []string{"ls"}, Short: "List transactional ids", Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			states, err := parseTxnStates(states)
			if err != nil {
				return err
			}
			return o.Admin(cmd.Context(), func(ctx context.Context, admin *kadm.Client) error {
				list, err := admin.ListTransactions(ctx, nil, states)
				if err != nil {
					return err
				}
				t := cli.NewTable("TRANSACTIONAL ID", "PRODUCER ID", "STATE", "COORDINATOR")
				for _, x := range list.Sorted() {
					t.Row(x.TxnID, x.ProducerID, x.State, x.Coordinator)
				}
				return t.Write(cmd.OutOrStdout(), asJSON)
			})
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	cmd.Flags().StringSliceVar(&states, "state", nil, "only ids in these states: Empty, Ongoing, PrepareCommit, PrepareAbort, CompleteCommit, CompleteAbort")
	return cmd
}

// txnStates are the states of a transactional id. Only Kafka's brokers have the last two.
var txnStates = []string{"Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit", "CompleteAbort", "PrepareEpochFence", "Dead"}

// parseTxnStates returns states as brokers spell them, because any other spelling matches no transaction.
func parseTxnStates(typed []string) (states []string, err error) {
	for _, name := range typed {
		i := slices.IndexFunc(txnStates, func(s string) bool { return strings.EqualFold(s, strings.TrimSpace(name)) })
		if i < 0 {
			return nil, cli.Usagef("--state: %q is not a state of a transaction%s", name, cli.Suggestion(name, txnStates))
		}
		states = append(states, txnStates[i])
	}
	return states, nil
}

func newTxnDescribe(o *connect.ClientOptions) *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use: "describe ID...", Short: "Show the producer, state and partitions of transactional ids", Args: cli.AtLeast(1),
		RunE: func(cmd *cobra.Command, ids []string) error {
			return o.Admin(cmd.Context(), func(ctx context.Context, admin *kadm.Client) error {
				found, err := admin.DescribeTransactions(ctx, slices.Clone(ids)...)
				if err != nil && len(found) == 0 {
					return err
				}
				t := cli.NewTable("TRANSACTIONAL ID", "STATE", "PRODUCER ID", "EPOCH", "TIMEOUT", "STARTED", "TOPIC", "PARTITIONS")
				err = connect.Each(ids, func(id string) error {
					x, ok := found[id]
					if !ok {
						return errors.New("the coordinator's response omits the transactional id")
					}
					if x.Err != nil {
						return x.Err
					}
					var started any
					if x.StartTimestamp >= 0 {
						started = time.UnixMilli(x.StartTimestamp).UTC().Format(time.RFC3339)
					}
					row := func(topic, partitions any) {
						t.Row(id, x.State, x.ProducerID, x.ProducerEpoch, (time.Duration(x.TimeoutMillis) * time.Millisecond).String(), started, topic, partitions)
					}
					for _, p := range x.Topics.Sorted() {
						row(p.Topic, p.Partitions)
					}
					if len(x.Topics) == 0 {
						row(nil, nil)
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

func newTxnAbort(o *connect.ClientOptions) *cobra.Command {
	var topic string
	var partition int32
	var producer int64
	cmd := &cobra.Command{
		Use: "abort [ID]", Short: "Abort the running transaction of a transactional id, or one that hangs in a partition", Args: cli.AtMost(1),
		Long: `Abort the running transaction of a transactional id. Its producer is fenced, so the application must create a new producer.

With --topic, --partition and --producer-id the command aborts a hanging transaction, which no coordinator knows any more.
"millrace txn find-hanging" lists those.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			hanging := cmd.Flags().Changed("producer-id")
			if hanging == (len(args) == 1) || hanging && topic == "" {
				return cli.Usagef("no transaction is selected: write a transactional id, or --topic, --partition and --producer-id")
			}
			if !hanging && (topic != "" || cmd.Flags().Changed("partition")) {
				cli.Notef(cmd.ErrOrStderr(), "--topic and --partition go with --producer-id: the transaction of %s is aborted in all its partitions", args[0])
			}
			return o.Admin(cmd.Context(), func(ctx context.Context, admin *kadm.Client) error {
				if hanging {
					return abortHanging(ctx, cmd, admin, topic, partition, producer)
				}
				return abortTransaction(ctx, cmd, o, admin, args[0])
			})
		},
	}
	cmd.Flags().StringVar(&topic, "topic", "", "topic in which a transaction hangs")
	cmd.Flags().Int32Var(&partition, "partition", 0, "partition in which the transaction hangs")
	cmd.Flags().Int64Var(&producer, "producer-id", 0, "producer id of the hanging transaction")
	return cmd
}

// abortTransaction takes the id over for a moment: the coordinator then aborts what its producer has begun, and answers CONCURRENT_TRANSACTIONS
// until that is done.
func abortTransaction(ctx context.Context, cmd *cobra.Command, o *connect.ClientOptions, admin *kadm.Client, id string) error {
	found, err := admin.DescribeTransactions(ctx, id)
	if err != nil {
		return err
	}
	x := found[id]
	switch {
	case x.Err != nil:
		return fmt.Errorf("%s: %w", id, x.Err)
	case x.State != "Ongoing":
		return fmt.Errorf("%s: no transaction is running, its state is %s", id, x.State)
	}
	client, err := o.Connect(ctx)
	if err != nil {
		return err
	}
	defer client.Close()
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID, req.TransactionTimeoutMillis = &id, x.TimeoutMillis // the brokers may refuse a longer one
	for {
		resp, err := req.RequestWith(ctx, client)
		if err == nil {
			err = kerr.ErrorForCode(resp.ErrorCode)
		}
		switch {
		case err == nil:
			cli.Linef(cmd.OutOrStdout(), "%s: the transaction is aborted, and its producer is fenced", id)
			return nil
		case !errors.Is(err, kerr.ConcurrentTransactions):
			return fmt.Errorf("%s: %w", id, err)
		}
	}
}

func abortHanging(ctx context.Context, cmd *cobra.Command, admin *kadm.Client, topic string, partition int32, producer int64) error {
	var at kadm.TopicsSet
	at.Add(topic, partition)
	found, err := admin.DescribeProducers(ctx, at)
	if err != nil {
		return err
	}
	p := found[topic].Partitions[partition]
	if p.Err != nil {
		return fmt.Errorf("%s-%d: %w", topic, partition, p.Err)
	}
	open, ok := p.ActiveProducers[producer]
	if !ok || open.CurrentTxnStartOffset < 0 {
		return fmt.Errorf("%s-%d: producer %d has no open transaction there", topic, partition, producer)
	}
	answers, err := admin.WriteTxnMarkers(ctx, kadm.TxnMarkers{
		ProducerID: producer, ProducerEpoch: open.ProducerEpoch, CoordinatorEpoch: max(open.CoordinatorEpoch, 0), Topics: at,
	})
	if err != nil {
		return err
	}
	for _, a := range answers.SortedPartitions() {
		if a.Err != nil {
			return fmt.Errorf("%s-%d: %w", topic, partition, a.Err)
		}
	}
	cli.Linef(cmd.OutOrStdout(), "%s-%d: the transaction of producer %d is aborted", topic, partition, producer)
	return nil
}

func newTxnFindHanging(o *connect.ClientOptions) *cobra.Command {
	var asJSON bool
	var topics []string
	olderThan := cli.Age(20 * time.Minute)
	cmd := &cobra.Command{
		Use: "find-hanging", Short: "Find hanging transactions", Args: cli.NoArgs,
		Long: `Find transactions that are open in a partition and that no coordinator will end. Consumers with
isolation.level=read_committed cannot read past them. Unclean elections and lost disks can cause them.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return o.Admin(cmd.Context(), func(ctx context.Context, admin *kadm.Client) error {
				producers, unchecked := describeProducers(ctx, admin, topics)
				if unchecked != nil && len(producers) == 0 {
					return unchecked
				}
				hanging, err := findHanging(ctx, admin, producers, time.Now().Add(-time.Duration(olderThan)))
				if err != nil {
					return err
				}
				t := cli.NewTable("TOPIC", "PARTITION", "PRODUCER ID", "EPOCH", "START OFFSET", "LAST RECORD")
				for _, p := range hanging {
					t.Row(p.Topic, p.Partition, p.ProducerID, p.ProducerEpoch, p.CurrentTxnStartOffset, time.UnixMilli(p.LastTimestamp).UTC().Format(time.RFC3339))
				}
				return errors.Join(t.Write(cmd.OutOrStdout(), asJSON), unchecked)
			})
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	cmd.Flags().StringSliceVar(&topics, "topic", nil, "topics to look at (default: all)")
	cmd.Flags().Var(&olderThan, "older-than", "report only transactions whose last record is older; choose a few minutes more than transaction.max.timeout.ms")
	return cmd
}

// describeProducers returns the producers of some topics, or without any of all. The error names what could not be described.
func describeProducers(ctx context.Context, admin *kadm.Client, topics []string) (kadm.DescribedProducersTopics, error) {
	list, err := admin.ListTopicsWithInternal(ctx, topics...)
	if err != nil {
		return nil, err
	}
	if err := connect.Each(topics, func(topic string) error { return connect.Explain(list[topic].Err, "") }); err != nil {
		return nil, err
	}
	producers, err := admin.DescribeProducers(ctx, list.TopicsSet())
	failed := slices.DeleteFunc(producers.SortedPartitions(), func(p kadm.DescribedProducersPartition) bool { return p.Err == nil })
	if len(failed) > 0 {
		first := failed[0]
		err = errors.Join(err, fmt.Errorf("%s could not be checked, such as %s:%d: %w", cli.NumberOf(len(failed), "partition"), first.Topic, first.Partition, first.Err))
	}
	return producers, err
}

// findHanging returns the open transactions of partitions that no running transaction of a coordinator explains.
func findHanging(ctx context.Context, admin *kadm.Client, producers kadm.DescribedProducersTopics, before time.Time) ([]kadm.DescribedProducer, error) {
	open := map[int64][]kadm.DescribedProducer{}
	producers.EachProducer(func(p kadm.DescribedProducer) {
		if p.CurrentTxnStartOffset >= 0 && p.LastTimestamp < before.UnixMilli() {
			open[p.ProducerID] = append(open[p.ProducerID], p)
		}
	})
	if len(open) == 0 {
		return nil, nil
	}
	running, err := runningTransactions(ctx, admin, slices.Collect(maps.Keys(open)))
	if err != nil {
		return nil, err
	}
	for _, x := range running {
		open[x.ProducerID] = slices.DeleteFunc(open[x.ProducerID], func(p kadm.DescribedProducer) bool { return x.Topics.Lookup(p.Topic, p.Partition) })
	}
	hanging := slices.Concat(slices.Collect(maps.Values(open))...)
	slices.SortFunc(hanging, func(a, b kadm.DescribedProducer) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.ProducerID, b.ProducerID))
	})
	return hanging, nil
}

// runningTransactions returns the transactions of some producers whose markers are not all written, as far as the client may describe
// them. After an error it returns those of the coordinators that have responded.
func runningTransactions(ctx context.Context, admin *kadm.Client, producers []int64) (map[int64]kadm.DescribedTransaction, error) {
	known, listing := admin.ListTransactions(ctx, producers, []string{"Ongoing", "PrepareCommit", "PrepareAbort"})
	if len(known) == 0 { // kadm would describe all
		return nil, listing
	}
	described, err := admin.DescribeTransactions(ctx, known.TransactionalIDs()...)
	running := map[int64]kadm.DescribedTransaction{}
	for _, x := range described {
		if x.Err == nil {
			running[x.ProducerID] = x
		}
	}
	return running, errors.Join(listing, err)
}
