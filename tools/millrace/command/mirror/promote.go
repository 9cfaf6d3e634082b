package mirror

import (
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"millrace/broker/protocol/mirrorapi"
	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/units"
)

func newMirrorPromote(c *mirrorClient) *cobra.Command {
	var promote mirrorapi.Promote
	cmd := &cobra.Command{
		Use: "promote NAME", Short: "Switch mirrored topics over, so that they take writes", Args: cli.Exactly(1),
		Long: `Switch mirrored topics over to this cluster: they become ordinary topics, with all records that the source had. Either all chosen
topics are switched or none, and producers wait meanwhile. The command refuses to switch while:

  - producers write directly to the source, or a transaction is open there;
  - a chosen topic cannot be copied with its retention, compaction and limits;
  - a partition is unverified: its copy has skipped compacted offsets, and has not been compared with the source yet.

The command lists everything else that stays behind at the source.

--accept-loss forces the switch without asking the source, for a source that is gone. Records that were not copied are lost, open
transactions are aborted, and new records get offsets far above the source's.`,
		Example: `  millrace mirror promote old --topics orders
  millrace mirror promote old --accept-loss --dry-run`,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if promote.Topics, err = topicPatterns(cmd, promote.Topics); err != nil {
				return err
			}
			resp, err := c.call(cmd.Context(), mirrorapi.Request{Mirror: args[0], Promote: &promote})
			switch {
			case err != nil:
				return err
			case c.asJSON:
				return cli.WriteJSON(cmd.OutOrStdout(), resp.Promoted)
			}
			return writePromoted(cmd.OutOrStdout(), resp.Promoted, promote.DryRun)
		},
	}
	cmd.Flags().StringSliceVar(&promote.Topics, "topics", nil, "topics to switch together: names with * and ?, or !name to exclude (default: all of the mirror)")
	cmd.Flags().BoolVar(&promote.AcceptLoss, "accept-loss", false, "force the switch, and lose what was not copied")
	cmd.Flags().BoolVar(&promote.DryRun, "dry-run", false, "change nothing: tell whether the switch could begin, and what a forced one would lose")
	return cmd
}

func writePromoted(w io.Writer, p *mirrorapi.Promoted, dryRun bool) error {
	topics := fmt.Sprintf("%s (%s)", cli.SomeOf(p.Topics), cli.NumberOf(p.Partitions, "partition"))
	switch {
	case p.Already:
		fmt.Fprintf(w, "Already promoted: %s.\n", topics)
	case dryRun:
		fmt.Fprintf(w, "Can be promoted: %s. This was a dry run.\n", topics)
	case p.Forced:
		fmt.Fprintf(w, "Promoted by force, and taking writes here: %s.\n", topics)
	case len(p.LeftBehind) > 0:
		fmt.Fprintf(w, "Promoted, and taking writes here: %s. Producers waited %s.\n", topics, briefly(p.WaitedMillis))
	default:
		fmt.Fprintf(w, "Promoted, and taking writes here: %s. No record was lost. Producers waited %s.\n", topics, briefly(p.WaitedMillis))
	}
	if err := writeLosses(w, p.Losses, dryRun); err != nil {
		return err
	}
	writeLeftBehind(w, p.LeftBehind)
	return nil
}

func writeLosses(w io.Writer, losses []mirrorapi.Loss, dryRun bool) error {
	if len(losses) == 0 {
		return nil
	}
	t := cli.NewTable("TOPIC", "PARTITION", "LOST OFFSETS", "COMPLETE UNTIL", "ABORTED TRANSACTIONS", "NEW RECORDS FROM")
	for _, l := range losses {
		var lost, until, next any
		if l.To > l.From {
			lost = fmt.Sprintf("%d to %d", l.From, l.To-1)
		}
		if l.CaughtUpMillis > 0 {
			until = units.FormatTime(time.UnixMilli(l.CaughtUpMillis))
		}
		if !dryRun {
			next = l.SwitchOffset
		}
		t.Row(l.Topic, l.Partition, lost, until, l.Aborted, next)
	}
	if err := t.Write(w, false); err != nil {
		return err
	}
	_, err := fmt.Fprintln(w, "What the source took after COMPLETE UNTIL may be lost too.")
	return err
}
