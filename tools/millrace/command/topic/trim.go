package topic

import (
	"context"
	"errors"
	"fmt"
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
	"millrace/tools/millrace/units"
)

func newTopicTrim(o *connect.ClientOptions) *cobra.Command {
	var before string
	var dry bool
	cmd := &cobra.Command{
		Use: "trim TOPIC[:PARTITION]...", Short: "Delete the records before an offset or a time (DeleteRecords)", Args: cli.AtLeast(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			target, err := parseTrim(before, time.Now())
			if err != nil {
				return err
			}
			target.NoteZone(cmd.ErrOrStderr())
			return o.Client(cmd.Context(), func(ctx context.Context, client *kgo.Client) error {
				admin, plan := kadm.NewClient(client), trimPlan{starts: kadm.ListedOffsets{}, ends: kadm.ListedOffsets{}}
				for _, arg := range args {
					if err := plan.add(ctx, client, target, arg); err != nil {
						return err
					}
				}
				if dry {
					return previewTrim(ctx, client, cmd, &plan, before)
				}
				done, err := admin.DeleteRecords(ctx, plan.offsets)
				if err != nil {
					return err
				}
				t := cli.NewTable("TOPIC", "PARTITION", "START", "ERROR")
				for _, r := range done.Sorted() {
					t.Row(r.Topic, r.Partition, r.LowWatermark, explainTrim(r.Err, before))
				}
				return errors.Join(t.Write(cmd.OutOrStdout(), false), explainTrim(done.Error(), before))
			})
		},
	}
	cmd.Flags().StringVar(&before, "before", "", "delete the records before this offset, time ('2026-01-31 12:00 UTC', @MILLIS) or age (7d); end deletes all records")
	cmd.Flags().BoolVar(&dry, "dry-run", false, dryDeletionUsage)
	_ = cmd.MarkFlagRequired("before") // fails only if there is no such flag
	return cmd
}

// parseTrim reads --before. It refuses values by which a slip would delete everything: the protocol takes -1 for the end.
func parseTrim(before string, now time.Time) (selection.ResetTarget, error) {
	target, err := selection.ParseReset("--before", strings.TrimPrefix(before, "+"), now)
	switch {
	case err != nil:
		return target, err
	case target.Relative:
		return target, cli.Usagef("--before %s: write an offset, end, a time like 2026-01-31T12:00:00Z or @1769860800000, or an age like 48h", before)
	case target.Future:
		return target, cli.Usagef("--before %s is in the future (%s): --before end deletes everything", before, units.FormatTime(target.Time))
	}
	return target, nil
}

// trimPlan has the new start offsets of some partitions, and what these hold now.
type trimPlan struct {
	offsets      kadm.Offsets
	starts, ends kadm.ListedOffsets
}

// add adds the new start offsets of TOPIC or TOPIC:PARTITION. An offset beyond the end stays as it is, so
// that the broker refuses it.
func (t *trimPlan) add(ctx context.Context, client *kgo.Client, target selection.ResetTarget, arg string) error {
	topic, partition, one := strings.Cut(arg, ":")
	wanted := func(_ string, p int32) bool { return !one || strconv.Itoa(int(p)) == partition }
	has, err := selection.ListRanges(ctx, selection.SomePartitions{Client: client, Wanted: wanted}, target, []string{topic})
	if err != nil {
		return err
	}
	if t.ends[topic] == nil {
		t.starts[topic], t.ends[topic] = has.Starts[topic], has.Ends[topic]
	}
	found, byTime := false, map[int32]offsetRange{}
	for p, end := range has.Ends[topic] {
		if !wanted(topic, p) {
			continue
		}
		if err := has.Failure(topic, p); err != nil {
			return err
		}
		at := has.ByTime[topic][p].Offset
		if target.Offset != nil {
			at = target.Offset(has.Starts[topic][p].Offset, end.Offset, 0)
		} else if start := has.Starts[topic][p].Offset; start < at {
			byTime[p] = offsetRange{start, at}
		}
		t.offsets.AddOffset(topic, p, at, -1)
		t.starts[topic][p], t.ends[topic][p] = has.Starts[topic][p], end
		found = true
	}
	if !found {
		return fmt.Errorf("%s has no partition %s", topic, partition)
	}
	if err := refuseUnstamped(ctx, client, topic, byTime); err != nil {
		return err
	}
	return has.RefuseTimeAsOffset()
}

// explainTrim says what two errors mean for DeleteRecords, whose response has no messages.
func explainTrim(err error, before string) error {
	if errors.Is(err, kerr.OffsetOutOfRange) {
		return connect.Explain(err, before+" is beyond the end of the partition, which was not trimmed")
	}
	if errors.Is(err, kerr.PolicyViolation) {
		return connect.Explain(err, "the topic cannot be trimmed: its cleanup.policy lacks delete, or a mirror copies it, and then its source must be trimmed")
	}
	return err
}
