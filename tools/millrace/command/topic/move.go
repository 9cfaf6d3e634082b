package topic

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/command/cluster"
	"millrace/tools/millrace/command/connect"
	"millrace/tools/millrace/units"
)

func newTopicReassign(o *connect.ClientOptions) *cobra.Command {
	var replicas string
	var cancel, wait, asJSON bool
	interval := cli.Seconds(time.Second)
	cmd := &cobra.Command{
		Use: "reassign TOPIC", Short: "Move the replicas of partitions to other nodes", Args: cli.Exactly(1),
		Long: `Move the replicas of partitions to other nodes. The first node of each list is the preferred leader. With --replicas the
command starts a reassignment; without it, it lists the reassignments in progress. --cancel reverts those.
Run "millrace cluster verify" before you give a partition fewer replicas. The cluster refuses a change that would
leave only damaged replicas, but it must know of the damage first.

--wait shows the bytes copied, the rate and the time left until the topic has no reassignment in progress. Ctrl-C ends the
waiting, not the reassignment.`,
		Example: `  millrace topic reassign orders --replicas "0:1,2,3;1:2,3,1" --wait
  millrace topic reassign orders`,
		RunE: func(cmd *cobra.Command, args []string) error {
			topic := args[0]
			if cancel && replicas != "" {
				return cli.Usagef("--cancel and --replicas contradict each other")
			}
			wanted, err := parseReplicas(replicas)
			if err != nil {
				return err
			}
			err = o.Admin(cmd.Context(), func(ctx context.Context, admin *kadm.Client) error {
				moving, err := reassignments(ctx, admin, topic)
				switch {
				case err != nil:
					return err
				case cancel && len(moving) == 0:
					return fmt.Errorf("%s: no reassignment is in progress", topic)
				case cancel:
					for _, m := range moving {
						wanted[m.Partition] = nil
					}
				case replicas == "":
					return writeReassignments(ctx, cmd, admin, moving, asJSON)
				default:
					cluster.WarnOfFewerReplicas(cmd.ErrOrStderr(), countShrinking(ctx, admin, topic, wanted, moving), args)
				}
				return alterReassignments(ctx, admin, topic, wanted)
			})
			switch {
			case err == nil && wait:
				return awaitReassignments(cmd.Context(), o, cmd.ErrOrStderr(), topic, time.Duration(interval))
			case err == nil && replicas != "":
				fmt.Fprintf(cmd.ErrOrStderr(), "the reassignment has started: millrace topic reassign %s --wait shows its progress\n", topic)
			}
			return err
		},
	}
	cmd.Flags().StringVar(&replicas, "replicas", "", "nodes of each partition, the preferred leader first: \"0:1,2,3;1:2,3,1\"")
	cmd.Flags().BoolVar(&cancel, "cancel", false, "cancel the reassignments of this topic that are in progress")
	cmd.Flags().BoolVar(&wait, "wait", false, "show the progress until the reassignments are complete")
	cmd.Flags().Var(&interval, "interval", "with --wait: time between two checks of the progress")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

// writeReassignments lists the reassignments in progress, and says how much they have left to copy.
func writeReassignments(ctx context.Context, cmd *cobra.Command, admin *kadm.Client, moving []kadm.ListPartitionReassignmentsResponse, asJSON bool) error {
	if len(moving) == 0 && !asJSON {
		fmt.Fprintln(cmd.ErrOrStderr(), "no reassignment is in progress")
		return nil
	}
	t := cli.NewTable("TOPIC", "PARTITION", "REPLICAS", "ADDING", "REMOVING")
	for _, m := range moving {
		t.Row(m.Topic, m.Partition, m.Replicas, m.AddingReplicas, m.RemovingReplicas)
	}
	if err := t.Write(cmd.OutOrStdout(), asJSON); err != nil || asJSON {
		return err
	}
	if remaining, known := bytesToCopy(ctx, admin, moving); known {
		fmt.Fprintf(cmd.ErrOrStderr(), "%s remain to be copied\n", units.FormatSize(remaining))
	}
	return nil
}

// countShrinking returns the number of partitions that would have fewer replicas than before their reassignments. It returns 0 if
// the topic cannot be described.
func countShrinking(ctx context.Context, admin *kadm.Client, topic string, wanted map[int32][]int32, moving []kadm.ListPartitionReassignmentsResponse) (count int) {
	details, _ := admin.ListTopics(ctx, topic) // the reassignment reports the cause
	adding := map[int32]int{}
	for _, m := range moving {
		adding[m.Partition] = len(m.AddingReplicas)
	}
	for p, nodes := range wanted {
		if len(nodes) < len(details[topic].Partitions[p].Replicas)-adding[p] {
			count++
		}
	}
	return count
}

// alterReassignments sets the replicas of some partitions of a topic. nil cancels the reassignment of a partition.
func alterReassignments(ctx context.Context, admin *kadm.Client, topic string, wanted map[int32][]int32) error {
	var req kadm.AlterPartitionAssignmentsReq
	for p, nodes := range wanted {
		req.Assign(topic, p, nodes)
	}
	done, err := admin.AlterPartitionAssignments(ctx, req)
	if err != nil {
		return err
	}
	return connect.PartitionErrors(done.Sorted(), func(r kadm.AlterPartitionAssignmentsResponse) (string, int32, error) {
		return r.Topic, r.Partition, connect.Explain(r.Err, r.ErrMessage)
	})
}

// parseReplicas reads "0:1,2,3;1:2,3,1": the nodes of each partition.
func parseReplicas(text string) (map[int32][]int32, error) {
	wanted := map[int32][]int32{}
	for part := range strings.SplitSeq(text, ";") {
		if part = strings.TrimSpace(part); part == "" {
			continue
		}
		number, list, ok := strings.Cut(part, ":")
		partition, err := strconv.ParseInt(strings.TrimSpace(number), 10, 32)
		if !ok || err != nil || partition < 0 {
			return nil, cli.Usagef("--replicas: %q is not of the form PARTITION:NODE,NODE", part)
		}
		if wanted[int32(partition)] != nil {
			return nil, cli.Usagef("--replicas names partition %d twice", partition)
		}
		for node := range strings.SplitSeq(list, ",") {
			id, err := strconv.ParseInt(strings.TrimSpace(node), 10, 32)
			if err != nil || id < 0 {
				return nil, cli.Usagef("--replicas: %q of partition %d is not a node id", node, partition)
			}
			if slices.Contains(wanted[int32(partition)], int32(id)) {
				return nil, cli.Usagef("--replicas names node %d twice for partition %d", id, partition)
			}
			wanted[int32(partition)] = append(wanted[int32(partition)], int32(id))
		}
	}
	if text != "" && len(wanted) == 0 {
		return nil, cli.Usagef("--replicas names no partition")
	}
	return wanted, nil
}

// reassignments are the moves of a topic that are under way.
func reassignments(ctx context.Context, admin *kadm.Client, topic string) ([]kadm.ListPartitionReassignmentsResponse, error) {
	partitions, err := partitionsOf(ctx, admin, topic)
	if err != nil {
		return nil, err
	}
	set := kadm.TopicsSet{}
	set.Add(topic, partitions...)
	moving, err := admin.ListPartitionReassignments(ctx, set)
	return moving.Sorted(), err
}

// partitionsOf are the partitions of a topic, which must exist.
func partitionsOf(ctx context.Context, admin *kadm.Client, topic string) ([]int32, error) {
	details, err := admin.ListTopics(ctx, topic)
	if err != nil {
		return nil, err
	}
	if err := details[topic].Err; err != nil {
		return nil, fmt.Errorf("%s: %w", topic, connect.Explain(err, ""))
	}
	return details[topic].Partitions.Numbers(), nil
}

func newTopicElectLeader(o *connect.ClientOptions) *cobra.Command {
	var unclean, all bool
	var partitions []int32
	cmd := &cobra.Command{
		Use: "elect-leader TOPIC", Short: "Run a preferred or an unclean leader election",
		Args: func(cmd *cobra.Command, args []string) error {
			if !all {
				return cli.Exactly(1)(cmd, args)
			}
			if len(args)+len(partitions) > 0 {
				return cli.Usagef("--all takes no topic and no partitions")
			}
			return nil
		},
		Long: `Elect the preferred leader, which is the first replica, for each partition of a topic in which that replica is in sync.
With --all, do so for all topics.

--unclean elects an out-of-sync replica for partitions that have no leader. Records that only the unavailable replicas have
are LOST, even if they were acknowledged. Restart one of those replicas instead if you can. A replica that is still copying the
partition again may lack nearly all records; "millrace cluster status" names such replicas.

After a crash of all its in-sync replicas, a partition with write.caching waits until all of them are back. --unclean ends
that wait, too. "millrace cluster end-waits" ends only such waits, in all topics.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			how, what := kadm.ElectPreferredReplica, "all topics"
			if unclean {
				how = kadm.ElectLiveReplica
			}
			return o.Admin(cmd.Context(), func(ctx context.Context, admin *kadm.Client) error {
				var set kadm.TopicsSet // nil means all
				if !all {
					what = args[0]
					every, err := partitionsOf(ctx, admin, what)
					if err != nil {
						return err
					}
					if len(partitions) == 0 {
						partitions = every
					}
					set.Add(what, partitions...)
				}
				done, err := admin.ElectLeaders(ctx, how, set)
				if err != nil {
					return err
				}
				return reportElections(cmd, what, done)
			})
		},
	}
	cmd.Flags().BoolVar(&unclean, "unclean", false, "elect any live replica; acknowledged records may be lost")
	cmd.Flags().BoolVar(&all, "all", false, "elect in all topics")
	cmd.Flags().Int32SliceVar(&partitions, "partitions", nil, "only these partitions, separated by commas")
	return cmd
}

// reportElections prints the number of elected leaders, and returns the errors of the other partitions.
func reportElections(cmd *cobra.Command, what string, done kadm.ElectLeadersResults) error {
	var results []kadm.ElectLeadersResult
	elected := 0
	for _, topic := range slices.Sorted(maps.Keys(done)) {
		for _, p := range slices.Sorted(maps.Keys(done[topic])) {
			if results = append(results, done[topic][p]); done[topic][p].Err == nil {
				elected++
			}
		}
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "%s: %d leader(s) elected\n", what, elected)
	return connect.PartitionErrors(results, func(r kadm.ElectLeadersResult) (string, int32, error) {
		if errors.Is(r.Err, kerr.ElectionNotNeeded) {
			return "", 0, nil // it is as it should be
		}
		return r.Topic, r.Partition, connect.Explain(r.Err, r.ErrMessage)
	})
}
