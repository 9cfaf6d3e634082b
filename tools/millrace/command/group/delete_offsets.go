package group

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/command/connect"
)

func newGroupDeleteOffsets(o *connect.ClientOptions) *cobra.Command {
	var topics []string
	cmd := &cobra.Command{
		Use: "delete-offsets GROUP", Short: "Delete a group's committed offsets of topics that it no longer reads", Args: cli.Exactly(1),
		Long: `Delete a group's committed offsets of some topics, so that they no longer count as its lag. The command prints the offsets
that it has deleted. The group may have members, unless they subscribe to the topic or it is a share group.`,
		Example: "  millrace group delete-offsets billing --topic old-orders",
		RunE: func(cmd *cobra.Command, args []string) error {
			selected, err := parsePartitions(topics)
			if err != nil {
				return err
			}
			if len(selected) == 0 {
				return cli.Usagef("--topic is empty: write TOPIC, or partitions as TOPIC:0,1")
			}
			return o.Admin(cmd.Context(), func(ctx context.Context, admin *kadm.Client) error {
				return deleteOffsets(ctx, admin, cmd.OutOrStdout(), args[0], selected)
			})
		},
	}
	cmd.Flags().StringSliceVar(&topics, "topic", nil, "topics, or some partitions as TOPIC:0,1")
	_ = cmd.MarkFlagRequired("topic") // fails only if there is no such flag
	return cmd
}

// deleteOffsets deletes the selected offsets of a group, and prints those that are gone.
func deleteOffsets(ctx context.Context, admin *kadm.Client, w io.Writer, group string, selected []selectedTopic) error {
	committed, share, err := positions(ctx, admin, group)
	if err != nil {
		return fmt.Errorf("%s: %w", group, err)
	}
	if len(committed) == 0 { // OffsetFetch reports no error for an unknown group
		groups, err := admin.ListGroups(ctx)
		if _, exists := groups[group]; err == nil && !exists {
			return fmt.Errorf("there is no group %s%s", group, cli.Suggestion(group, groups.Groups()))
		}
	}
	set, err := selectOffsets(committed, selected, share)
	if err != nil {
		return fmt.Errorf("%s: nothing was deleted: %w", group, err)
	}
	results, err := requestOffsetDeletion(ctx, admin, group, set, share)
	if errors.Is(err, kerr.NonEmptyGroup) {
		err = connect.Explain(err, "stop the group's consumers first")
	}
	if err != nil {
		return fmt.Errorf("%s: %w", group, err)
	}
	t := cli.NewTable("TOPIC", "PARTITION", "DELETED OFFSET")
	for _, topic := range set.Sorted() {
		for _, p := range topic.Partitions {
			switch failed, answered := results[topic.Topic][p]; {
			case !answered:
				err = errors.Join(err, fmt.Errorf("%s:%d: the coordinator's response omits the partition", topic.Topic, p))
			case errors.Is(failed, kerr.GroupSubscribedToTopic):
				err = errors.Join(err, fmt.Errorf("%s:%d: %w", topic.Topic, p, connect.Explain(failed, "a member of the group subscribes to the topic")))
			case failed != nil:
				err = errors.Join(err, fmt.Errorf("%s:%d: %w", topic.Topic, p, failed))
			default:
				t.Row(topic.Topic, p, committed[topic.Topic][p].At)
			}
		}
	}
	if len(t.Rows) == 0 {
		return err
	}
	return errors.Join(t.Write(w, false), err)
}

// selectOffsets returns the selected partitions. Each must have an offset, since coordinators report success for one that has none.
func selectOffsets(committed kadm.OffsetResponses, selected []selectedTopic, share bool) (set kadm.TopicsSet, err error) {
	for _, t := range selected {
		has := committed[t.name]
		switch {
		case len(has) == 0:
			return nil, fmt.Errorf("it has no offset in %s%s", t.name, cli.Suggestion(t.name, slices.Sorted(maps.Keys(committed))))
		case t.partitions == nil:
			t.partitions = slices.Collect(maps.Keys(has))
		case share:
			return nil, cli.Usagef("a share group's offsets are deleted for whole topics: write --topic %s", t.name)
		}
		for _, p := range t.partitions {
			if _, ok := has[p]; !ok {
				return nil, fmt.Errorf("it has no offset in %s:%d", t.name, p)
			}
		}
		set.Add(t.name, t.partitions...)
	}
	return set, nil
}

// requestOffsetDeletion sends the request for the type of the group, and returns the result of each partition.
func requestOffsetDeletion(ctx context.Context, admin *kadm.Client, group string, set kadm.TopicsSet, share bool) (kadm.DeleteOffsetsResponses, error) {
	if !share {
		return admin.DeleteOffsets(ctx, group, set)
	}
	topics, err := admin.DeleteShareGroupOffsets(ctx, group, set.Topics()...)
	results := kadm.DeleteOffsetsResponses{}
	for topic, failed := range topics {
		results[topic] = map[int32]error{}
		for p := range set[topic] {
			results[topic][p] = failed
		}
	}
	return results, err
}
