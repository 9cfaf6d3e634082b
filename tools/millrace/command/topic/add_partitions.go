package topic

import (
	"context"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/broker/config"
	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/command/connect"
	"millrace/tools/millrace/command/selection"
)

func newTopicAddPartitions(o *connect.ClientOptions) *cobra.Command {
	var total int
	var dry bool
	cmd := &cobra.Command{
		Use: "add-partitions TOPIC...", Short: "Raise the number of partitions", Args: cli.AtLeast(1),
		Long: `Raise the number of partitions. That cannot be undone. Stored records stay where they are, but producers then send most keys to another
partition. In a compacted topic, the new values and tombstones of such a key do not replace its old value. The command warns of this
after the change. To see the warning first, use --dry-run.`,
		RunE: func(cmd *cobra.Command, topics []string) error {
			if total <= 0 {
				return cli.Usagef("--partitions N is missing: write the new total number of partitions")
			}
			return o.Client(cmd.Context(), func(ctx context.Context, client *kgo.Client) error {
				return addPartitions(ctx, client, cmd.ErrOrStderr(), topics, total, dry)
			})
		},
	}
	cmd.Flags().IntVarP(&total, "partitions", "p", 0, "new total number of partitions")
	cmd.Flags().BoolVar(&dry, "dry-run", false, "only check the change, and show its warnings")
	return cmd
}

func addPartitions(ctx context.Context, client *kgo.Client, notices io.Writer, topics []string, total int, dry bool) error {
	admin, compacted := kadm.NewClient(client), map[string]bool{}
	for _, topic := range topics { // first, because new partitions have no leaders for a moment
		compacted[topic] = hasCompactedRecords(ctx, client, topic)
	}
	update, verb := admin.UpdatePartitions, "has"
	if dry {
		update, verb = admin.ValidateUpdatePartitions, "would have"
		defer cli.Linef(notices, "nothing was changed")
	}
	done, err := update(ctx, total, topics...)
	if err != nil {
		return err
	}
	return connect.Each(topics, func(topic string) error {
		if err := connect.Explain(done[topic].Err, done[topic].ErrMessage); err != nil {
			return err
		}
		cli.Linef(notices, "%s %s %s", topic, verb, cli.NumberOf(total, "partition"))
		if compacted[topic] {
			cli.Notef(notices, "%s is compacted and has records: with more partitions most keys move to another one, where their new values and tombstones "+
				"do not replace the old values; a copy into a new topic avoids that", topic)
		}
		return nil
	})
}

// hasCompactedRecords reports whether a topic is known to be compacted, and not known to be empty.
func hasCompactedRecords(ctx context.Context, client *kgo.Client, topic string) bool {
	if !strings.Contains(connect.TopicSettings(ctx, client, topic, config.CleanupPolicy)[config.CleanupPolicy], "compact") {
		return false
	}
	has, err := selection.RangesOf(ctx, kadm.NewClient(client), selection.ResetTarget{}, []string{topic})
	if err != nil {
		return true
	}
	for p, end := range has.Ends[topic] {
		if end.Offset > has.Starts[topic][p].Offset {
			return true
		}
	}
	return false
}
