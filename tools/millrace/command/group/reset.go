package group

import (
	"cmp"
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
	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/command/connect"
	"millrace/tools/millrace/command/selection"
	"millrace/tools/millrace/internal/offsetfile"
)

func newGroupReset(o *connect.ClientOptions) *cobra.Command {
	var to, file string
	var topics []string
	var execute, undo bool
	cmd := &cobra.Command{
		Use: "reset-offsets GROUP", Short: "Reset the committed offsets of a group that has no members", Args: cli.Exactly(1),
		Long: `Reset the committed offsets of a group that has no members. Without --execute the command only prints the new offsets.

--to takes start, end, an offset, +N or -N from the committed offset, a time ('2026-01-31 12:00 UTC', or @1769860800000 in
milliseconds), or an age (15m, 7d). An offset that a partition does not have becomes its start or its end.

--from-file takes one of these files, and refuses a table whose columns are ambiguous:

  - The table that this command has printed, with its header. The offsets come from its column TO. With --undo they come from FROM,
    and the command deletes the offsets that the group did not have before.
  - The table of millrace group describe, or the CSV of kafka-consumer-groups.sh --export.
  - Another table with the columns TOPIC, PARTITION and either TO or OFFSET. A table with several groups also needs GROUP.`,
		Example: `  millrace group reset-offsets billing --to 2h
  millrace group reset-offsets billing --topic payments:1,3 --to +1 --execute > reset.txt
  millrace group reset-offsets billing --from-file reset.txt --undo --execute`,
		RunE: func(cmd *cobra.Command, args []string) error {
			group := args[0]
			selected, err := parsePartitions(topics)
			if err != nil {
				return err
			}
			var target selection.ResetTarget
			var rows []offsetfile.Row
			switch fromFile := cmd.Flags().Changed("from-file"); {
			case fromFile == cmd.Flags().Changed("to"):
				err = cli.Usagef("reset-offsets takes either --to or --from-file")
			case fromFile:
				rows, err = readOffsetFile(cmd.Context(), file, cmd.InOrStdin(), group, selected, undo, cmd.ErrOrStderr())
			case undo:
				err = cli.Usagef("--undo needs --from-file, with the table that the reset has printed")
			default:
				target, err = selection.ParseReset("--to", to, time.Now())
			}
			if err != nil {
				return err
			}
			return o.Client(cmd.Context(), func(ctx context.Context, client *kgo.Client) (err error) {
				var plan resetPlan
				if rows != nil {
					plan, err = planFileReset(ctx, client, group, rows, cmd.ErrOrStderr())
				} else {
					plan, err = planReset(ctx, client, group, selected, target, cmd.ErrOrStderr())
				}
				if err != nil {
					return err
				}
				return plan.finish(ctx, kadm.NewClient(client), cmd, group, execute)
			})
		},
	}
	cmd.Flags().StringVar(&to, "to", "", "new offset: start, end, an offset, +N, -N, a time or an age")
	cmd.Flags().StringSliceVar(&topics, "topic", nil, "topics, or some partitions as TOPIC:0,1 (default: all topics in which the group has committed)")
	cmd.Flags().BoolVar(&execute, "execute", false, "commit the new offsets")
	cmd.Flags().StringVar(&file, "from-file", "", "take the new offsets from this `file`; - is standard input")
	cmd.Flags().BoolVar(&undo, "undo", false, "with --from-file: go back to the offsets before the reset that printed the file")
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
			return nil, cli.Usagef("--topic %s: write TOPIC, or partitions as TOPIC:0,1", word)
		}
		t := &selected[len(selected)-1]
		t.partitions = append(t.partitions, int32(p))
	}
	return selected, nil
}

// resetPlan is what a reset would commit.
type resetPlan struct {
	share     bool // the group is a share group
	offsets   kadm.Offsets
	forgotten kadm.TopicsSet // partitions whose offset is deleted
	table     *cli.Table
}

func newResetPlan(share bool) resetPlan {
	return resetPlan{share: share, offsets: kadm.Offsets{}, table: cli.NewTable("TOPIC", "PARTITION", "FROM", "TO")}
}

// planReset works out the new offsets. Each is kept between the partition's start and end.
func planReset(ctx context.Context, client *kgo.Client, group string, selected []selectedTopic, target selection.ResetTarget, notices io.Writer) (resetPlan, error) {
	admin := kadm.NewClient(client)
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
	wanted := func(topic string, p int32) bool {
		return slices.ContainsFunc(selected, func(t selectedTopic) bool {
			return t.name == topic && (t.partitions == nil || slices.Contains(t.partitions, p))
		})
	}
	has, err := selection.ListRanges(ctx, selection.SomePartitions{Client: client, Wanted: wanted}, target, topics)
	if err != nil {
		return resetPlan{}, err
	}
	plan := newResetPlan(share)
	for _, t := range selected {
		if t.partitions == nil {
			t.partitions = slices.Sorted(maps.Keys(has.Ends[t.name]))
		}
		for _, p := range t.partitions {
			if err := plan.add(&has, committed, t.name, p); err != nil {
				return resetPlan{}, err
			}
		}
	}
	return plan, plan.check(ctx, admin, &has, committed, group, notices)
}

// check is ranges.check for a complete plan. It also notes a group that does not exist.
func (p *resetPlan) check(ctx context.Context, admin *kadm.Client, has *selection.Ranges, committed kadm.OffsetResponses, group string, notices io.Writer) error {
	err := has.Check(notices)
	if err == nil && len(committed) == 0 && !p.share {
		connect.NoteNewGroup(ctx, admin, notices, group, "the reset creates it")
	}
	return err
}

// finish prints the plan. With execute it first carries it out.
func (p *resetPlan) finish(ctx context.Context, admin *kadm.Client, cmd *cobra.Command, group string, execute bool) error {
	if !execute {
		defer fmt.Fprintln(cmd.ErrOrStderr(), "nothing was changed: add --execute to commit these offsets")
		return p.table.Write(cmd.OutOrStdout(), false)
	}
	if len(p.offsets) > 0 {
		if err := p.move(ctx, admin, group); err != nil {
			return explainReset(group, err)
		}
	}
	if len(p.forgotten) > 0 {
		results, err := requestOffsetDeletion(ctx, admin, group, p.forgotten, p.share)
		if err = cmp.Or(err, results.Error()); err != nil && len(p.offsets) > 0 {
			return fmt.Errorf("%s: the offsets are reset, except those that were to be deleted: %w", group, err)
		} else if err != nil {
			return explainReset(group, err)
		}
	}
	return p.table.Write(cmd.OutOrStdout(), false)
}

// add plans the reset of one partition.
func (p *resetPlan) add(has *selection.Ranges, committed kadm.OffsetResponses, topic string, partition int32) error {
	if _, exists := has.Ends[topic][partition]; !exists {
		return fmt.Errorf("%s has no partition %d", topic, partition)
	}
	if err := has.Failure(topic, partition); err != nil {
		return err
	}
	var from any
	current := has.Starts[topic][partition].Offset
	if c, ok := committed.Lookup(topic, partition); ok && c.At >= 0 {
		from, current = c.At, c.At
	}
	at := has.Find(topic, partition, current)
	p.offsets.AddOffset(topic, partition, at, -1)
	p.table.Row(topic, partition, from, at)
	return nil
}

// explainReset names the cause of the errors with which coordinators reject a commit from outside of an active group.
func explainReset(group string, err error) error {
	if code, ok := errors.AsType[*kerr.Error](err); ok && (code == kerr.UnknownMemberID || code == kerr.NonEmptyGroup || code == kerr.GroupSubscribedToTopic) {
		return fmt.Errorf("%s has active members, so its offsets were not reset: stop its consumers first (%s)", group, code.Message)
	}
	return fmt.Errorf("%s: %w", group, err)
}
