package cluster

import (
	"fmt"

	"github.com/spf13/cobra"

	"millrace/broker/cluster/membership"
	"millrace/tools/millrace/admin"
	"millrace/tools/millrace/cli"
)

func newClusterEndWaits(c *clusterClient) *cobra.Command {
	var dryRun bool
	cmd := &cobra.Command{
		Use: "end-waits", Short: "Let caching topics go on without the nodes that they wait for after a crash", Args: cli.NoArgs,
		Long: `After a crash of all its in-sync replicas, a partition with write.caching waits until all of them are back, because any of them may
have flushed records that the others had only in memory. This command ends all such waits. Each partition goes on with the longest log
of the running nodes.

The acknowledged records that the running nodes had not flushed when they crashed are LOST, even if the absent node returns with them.
These are at most the records of the last second before the crash, unless disks hung. Start the absent node instead if you can.
Flushed topics are not affected.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var result membership.EndedWaits
			if err := c.post(cmd.Context(), "end-waits", admin.EndWaitsRequest{DryRun: dryRun}, &result); err != nil {
				return err
			}
			return reportEndedWaits(cmd, result, dryRun, c.asJSON)
		},
	}
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "list the partitions, and change nothing")
	c.json(cmd)
	return cmd
}

// reportEndedWaits fails if some partitions may still wait.
func reportEndedWaits(cmd *cobra.Command, result membership.EndedWaits, dryRun, asJSON bool) (err error) {
	switch n := len(result.Ended); {
	case n > 0 && dryRun:
		fmt.Fprintf(cmd.ErrOrStderr(), "%d partition(s) would go on, and lose any acknowledged records from the offset END on; nothing was changed\n", n)
	case n > 0:
		fmt.Fprintf(cmd.ErrOrStderr(), "%d partition(s) go on, and have lost any acknowledged records from the offset END on\n", n)
	case result.Undecided == 0:
		fmt.Fprintln(cmd.ErrOrStderr(), "no partition waits for cached records")
	}
	t := cli.NewTable("TOPIC", "PARTITION", "LEADER", "END", "WITHOUT")
	for _, e := range result.Ended {
		t.Row(e.Topic, e.Partition, e.Leader, e.End, e.Without)
	}
	if len(t.Rows) > 0 || asJSON {
		err = t.Write(cmd.OutOrStdout(), asJSON)
	}
	if result.Undecided > 0 {
		return fmt.Errorf("%d partition(s) may still wait, because a running node has not responded in time or the cluster has changed meanwhile: run this again", result.Undecided)
	}
	return err
}
