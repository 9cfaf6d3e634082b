package topic

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/broker/config"
	"millrace/broker/protocol/mirrorapi"
	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/command/connect"
	"millrace/tools/millrace/command/group"
	"millrace/tools/millrace/command/selection"
	"millrace/tools/millrace/internal/permitted"
)

// DeleteTopics and DeleteRecords cannot be sent for validation only. So a dry run looks for the brokers' reasons to refuse them itself.

const dryDeletionUsage = "only show the records that would be deleted, and the groups that read them"

// previewDelete prints what topic delete would delete.
func previewDelete(ctx context.Context, client *kgo.Client, cmd *cobra.Command, topics []string) error {
	const enable = "delete.topic.enable"
	admin, out := kadm.NewClient(client), cmd.OutOrStdout()
	var refusal error
	if permitted.OnCluster(ctx, client, kmsg.ACLOperationDescribeConfigs) {
		if settings, _ := connect.BrokerSettings(ctx, client, enable); settings[enable] == "false" {
			refusal = connect.Explain(kerr.TopicDeletionDisabled, "the brokers have "+enable+"=false")
		}
	}
	groups, mayDeleteAll := group.FindReaders(ctx, client, cmd.ErrOrStderr()), permitted.OnCluster(ctx, client, kmsg.ACLOperationDelete)
	err := connect.Each(topics, func(topic string) error {
		has, err := selection.RangesOf(ctx, admin, selection.ResetTarget{}, []string{topic})
		switch {
		case err != nil:
			return err
		case refusal != nil:
			return refusal
		case !mayDeleteAll && !permitted.OnTopic(ctx, client, kmsg.ACLOperationDelete, topic):
			return errMayNotDelete
		}
		var records int64
		ends := map[int32]int64{}
		for p, end := range has.Ends[topic] {
			records, ends[p] = records+end.Offset-has.Starts[topic][p].Offset, end.Offset
		}
		cli.Linef(out, "would delete %s: %s in %s", topic, cli.NumberOf(records, "record"), cli.NumberOf(len(ends), "partition"))
		writeReaders(out, groups.Of(topic, ends), ", and would lose its offsets")
		return nil
	})
	cli.Linef(cmd.ErrOrStderr(), "nothing was deleted")
	return err
}

var errMayNotDelete = errors.New("the broker would refuse: you lack the permission Delete on the topic")

// previewTrim prints what topic trim would delete.
func previewTrim(ctx context.Context, client *kgo.Client, cmd *cobra.Command, plan *trimPlan, before string) error {
	out, groups := cmd.OutOrStdout(), group.FindReaders(ctx, client, cmd.ErrOrStderr())
	copies := mirroredTopics(ctx, client, cmd.ErrOrStderr())
	err := connect.Each(slices.Sorted(maps.Keys(plan.offsets)), func(topic string) (err error) {
		if copies[topic] {
			return explainTrim(kerr.PolicyViolation, before)
		}
		if err := trimRefusal(ctx, client, topic, before); err != nil {
			return err
		}
		var records, all int64
		var lines strings.Builder
		cuts := map[int32]int64{}
		for _, p := range slices.Sorted(maps.Keys(plan.offsets[topic])) {
			start, cut, end := plan.starts[topic][p].Offset, plan.offsets[topic][p].At, plan.ends[topic][p].Offset
			if all += end - start; cut > end {
				err = errors.Join(err, fmt.Errorf("%s:%d: %w", topic, p, explainTrim(kerr.OffsetOutOfRange, before)))
				continue
			}
			if cuts[p] = cut; cut > start {
				records += cut - start
				cli.Linef(&lines, "  partition %d: offsets %d to %d", p, start, cut-1)
			}
		}
		cli.Linef(out, "would delete %d of %s of %s", records, cli.NumberOf(all, "record"), topic)
		fmt.Fprint(out, lines.String())
		if records > 0 {
			writeReaders(out, groups.Of(topic, cuts), "")
		}
		return err
	})
	cli.Linef(cmd.ErrOrStderr(), "nothing was deleted")
	return err
}

// mirroredTopics returns the topics that mirrors copy, and prints a note if it cannot tell.
func mirroredTopics(ctx context.Context, client *kgo.Client, notices io.Writer) map[string]bool {
	if !permitted.OnCluster(ctx, client, kmsg.ACLOperationAlter) {
		cli.Notef(notices, "a topic that a mirror copies cannot be trimmed; the check for that needs the permission Alter on the cluster")
		return nil
	}
	resp, err := mirrorapi.Call(ctx, client, mirrorapi.Request{Status: new(mirrorapi.Inquiry)})
	if err != nil && !errors.Is(err, mirrorapi.ErrUnsupported) {
		cli.Notef(notices, "a topic that a mirror copies cannot be trimmed; the check for that has failed: %v", err)
	}
	copies := map[string]bool{}
	for _, m := range resp.Mirrors {
		for _, t := range m.Topics {
			copies[t.Name] = t.State != mirrorapi.Switched
		}
	}
	return copies
}

// trimRefusal returns why brokers would not trim a topic, or nil.
func trimRefusal(ctx context.Context, client *kgo.Client, topic, before string) error {
	if _, internal := internalTopics[topic]; internal {
		return errors.New("an internal topic cannot be trimmed")
	}
	if !permitted.OnTopic(ctx, client, kmsg.ACLOperationDelete, topic) {
		return errMayNotDelete
	}
	if policy := connect.TopicSettings(ctx, client, topic, config.CleanupPolicy)[config.CleanupPolicy]; policy == "compact" {
		return explainTrim(kerr.PolicyViolation, before)
	}
	return nil
}

// writeReaders prints a line for each group that reads records which would be deleted.
func writeReaders(w io.Writer, groups []group.TopicReader, consequence string) {
	for _, g := range groups {
		read := "has read them all"
		if g.Unread > 0 {
			read = fmt.Sprintf("has not read %d of them", g.Unread)
		}
		cli.Linef(w, "  group %s, with %s, %s%s", g.Group, cli.NumberOf(g.Members, "member"), read, consequence)
	}
	if len(groups) == 0 {
		cli.Linef(w, "  no group is known to read them")
	}
}
