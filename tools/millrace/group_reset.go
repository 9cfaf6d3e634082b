package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

func newGroupReset(o *clientOptions) *cobra.Command {
	var to string
	var topics []string
	var execute bool
	cmd := &cobra.Command{
		Use: "reset-offsets GROUP", Short: "Reset the committed offsets of a group that has no members", Args: exactly(1),
		Long: `Reset the committed offsets of a group that has no members. Without --execute the command only prints the new offsets.

--to takes start, end, an offset, +N or -N from the committed offset, a time ('2026-01-31 12:00 UTC', or @1769860800000 in
milliseconds), or an age (15m, 7d). An offset that a partition does not have becomes its start or its end.`,
		Example: `  millrace group reset-offsets billing --to 2h
  millrace group reset-offsets billing --topic payments:1,3 --to +1 --execute`,
		RunE: func(cmd *cobra.Command, args []string) error {
			group := args[0]
			selected, err := parsePartitions(topics)
			if err != nil {
				return err
			}
			target, err := parseReset("--to", to, time.Now())
			if err != nil {
				return err
			}
			return o.admin(cmd.Context(), func(ctx context.Context, admin *kadm.Client) error {
				plan, err := planReset(ctx, admin, group, selected, target, cmd.ErrOrStderr())
				if err != nil {
					return err
				}
				if execute {
					if err := plan.move(ctx, admin, group); err != nil {
						return explainReset(group, err)
					}
				}
				if err := plan.table.write(cmd.OutOrStdout(), false); err != nil {
					return err
				}
				if !execute {
					fmt.Fprintln(cmd.ErrOrStderr(), "nothing was changed: add --execute to commit these offsets")
				}
				return nil
			})
		},
	}
	cmd.Flags().StringVar(&to, "to", "", "new offset: start, end, an offset, +N, -N, a time or an age")
	cmd.Flags().StringSliceVar(&topics, "topic", nil, "topics, or some partitions as TOPIC:0,1 (default: all topics in which the group has committed)")
	cmd.Flags().BoolVar(&execute, "execute", false, "commit the new offsets")
	_ = cmd.MarkFlagRequired("to") // fails only if there is no such flag
	return cmd
}

// selectedTopic is a topic with some of its partitions; nil stands for all.
type selectedTopic struct {
	name       string
	partitions []int32
}

// parsePartitions reads TOPIC and TOPIC:0,1,2, which the flag has already split at the commas.
func parsePartitions(words []string) (selected []selectedTopic, err error) {
	for _, word := range words {
		name, number, some := strings.Cut(word, ":")
		_, notNumber := strconv.Atoi(word)
		if last := len(selected) - 1; notNumber == nil && last >= 0 && selected[last].partitions != nil {
			number, some = word, true
		} else {
			selected = append(selected, selectedTopic{name: name})
		}
		if !some {
			continue
		}
		p, err := strconv.ParseUint(number, 10, 31)
		if err != nil {
			return nil, usagef("--topic %s: write TOPIC, or partitions as TOPIC:0,1", word)
		}
		t := &selected[len(selected)-1]
		t.partitions = append(t.partitions, int32(p))
	}
	return selected, nil
}

// resetPlan is what a reset would commit.
type resetPlan struct {
	share   bool // the group is a share group
	offsets kadm.Offsets
	table   *table
}

// planReset works out the new offsets. Each is kept between the partition's start and end.
func planReset(ctx context.Context, admin *kadm.Client, group string, selected []selectedTopic, target resetTarget, notices io.Writer) (resetPlan, error) {
	committed, share, err := positions(ctx, admin, group)
	if err != nil {
		return resetPlan{}, fmt.Errorf("%s: %w", group, err)
	}
	if len(selected) == 0 {
		for _, topic := range slices.Sorted(maps.Keys(committed)) {
			selected = append(selected, selectedTopic{name: topic})
		}
	}
	if len(selected) == 0 {
		return resetPlan{}, fmt.Errorf("%s has no committed offsets: name the topics with --topic", group)
	}
	var topics []string
	for _, t := range selected {
		topics = append(topics, t.name)
	}
	has, err := listRanges(ctx, admin, target, topics)
	if err != nil {
		return resetPlan{}, err
	}
	plan := resetPlan{share: share, offsets: kadm.Offsets{}, table: newTable("TOPIC", "PARTITION", "FROM", "TO")}
	for _, t := range selected {
		if t.partitions == nil {
			t.partitions = slices.Sorted(maps.Keys(has.ends[t.name]))
		}
		for _, p := range t.partitions {
			if err := plan.add(&has, committed, t.name, p); err != nil {
				return resetPlan{}, err
			}
		}
	}
	if err := has.check(notices); err != nil {
		return resetPlan{}, err
	}
	if len(committed) == 0 && !share {
		noteNewGroup(ctx, admin, notices, group, "the reset creates it")
	}
	return plan, nil
}

// add plans the reset of one partition.
func (p *resetPlan) add(has *ranges, committed kadm.OffsetResponses, topic string, partition int32) error {
	if _, exists := has.ends[topic][partition]; !exists {
		return fmt.Errorf("%s has no partition %d", topic, partition)
	}
	if err := has.failure(topic, partition); err != nil {
		return err
	}
	var from any
	current := has.starts[topic][partition].Offset
	if c, ok := committed.Lookup(topic, partition); ok && c.At >= 0 {
		from, current = c.At, c.At
	}
	at := has.find(topic, partition, current)
	p.offsets.AddOffset(topic, partition, at, -1)
	p.table.row(topic, partition, from, at)
	return nil
}

// explainReset names the cause of the errors with which coordinators reject a commit from outside of an active group.
func explainReset(group string, err error) error {
	if code, ok := errors.AsType[*kerr.Error](err); ok && (code == kerr.UnknownMemberID || code == kerr.NonEmptyGroup) {
		return fmt.Errorf("%s has active members, so its offsets were not reset: stop its consumers first (%s)", group, code.Message)
	}
	return fmt.Errorf("%s: %w", group, err)
}
