package main

import (
	"fmt"
	"time"

	"millrace/broker/tier"
	"millrace/tools/millrace/admin"
	"millrace/tools/millrace/units"

	"github.com/spf13/cobra"
)

func newTierCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "tier", GroupID: groupCluster, Short: "Show, check and restore tiered storage", RunE: needSubcommand,
		Long: `Show, check and restore tiered storage. Brokers that were started with --tier upload the records of topics with
remote.storage.enable=true to an object store. The commands work through any node.`,
	}
	c := new(clusterClient).register(cmd)
	cmd.AddCommand(newTierStatus(c), newTierCheck(c), newTierClaim(c), newTierRestore(c))
	return cmd
}

// patiently lifts the default timeout, for requests whose time grows with the store.
func (c *clusterClient) patiently() *clusterClient {
	if !c.set.Changed("timeout") {
		c.timeout = seconds(7 * 24 * time.Hour)
	}
	return c
}

func newTierClaim(c *clusterClient) *cobra.Command {
	var q admin.TierClaimRequest
	cmd := &cobra.Command{
		Use: "claim", Short: "Make this cluster the owner of the store", Args: noArgs,
		Long: `Make this cluster the owner of the store. A cluster stops its uploads and deletions when another cluster has written to the store,
or when its own metadata has gone back, as after cluster recover. Run this command when you are sure that no other cluster still needs
the store. It refuses while another cluster seems to be running.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := c.patiently().post(cmd.Context(), "tier/claim", q, nil); err != nil {
				return err
			}
			return c.done(cmd, outcome{}, "this cluster owns the store; uploads and deletions resume")
		},
	}
	cmd.Flags().BoolVar(&q.Force, "force", false, "claim the store even if another cluster has written to it in the last minutes")
	c.json(cmd)
	return cmd
}

func newTierRestore(c *clusterClient) *cobra.Command {
	var q tier.RestoreRequest
	cmd := &cobra.Command{
		Use: "restore [TOPIC...]", Short: "Bring tiered topics back into an empty cluster",
		Long: `Bring tiered topics back into a new, empty cluster that was started with the old cluster's --tier. Without a topic it restores all.
Topics keep their ids, settings and offsets, and no record is copied. The cluster then owns the store. Records that were not uploaded,
group offsets, users and ACLs are not restored.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if q.Topics = args; q.ReplicationFactor < 0 {
				return usagef("--replication-factor must be 1 or more")
			}
			var restored tier.Restored
			if err := c.patiently().post(cmd.Context(), "tier/restore", q, &restored); err != nil {
				return err
			}
			if c.asJSON {
				return writeJSON(cmd.OutOrStdout(), restored)
			}
			fmt.Fprintf(cmd.OutOrStdout(), "restored %d topic(s) of cluster %s\n", len(restored.Topics), quoted(restored.ClusterID))
			t := newTable("TOPIC", "PARTITIONS", "RECORDS", "SIZE")
			for _, r := range restored.Topics {
				t.row(quoted(r.Name), r.Partitions, r.Records, units.FormatSize(r.Bytes))
			}
			return t.write(cmd.OutOrStdout(), false)
		},
	}
	cmd.Flags().IntVar(&q.ReplicationFactor, "replication-factor", 0, "replicas of each partition (default: as before, but at most the number of brokers)")
	cmd.Flags().BoolVar(&q.Force, "force", false, "restore even if the old cluster has written to the store in the last minutes")
	c.json(cmd)
	return cmd
}
