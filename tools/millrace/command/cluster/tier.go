package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"millrace/broker/config"
	"millrace/broker/tier"
	"millrace/tools/millrace/admin"
	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/units"
)

// NewTierCommand returns the command millrace tier.
func NewTierCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "tier", GroupID: cli.GroupCluster, Short: "Show, check and restore tiered storage", RunE: cli.NeedSubcommand,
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
		c.timeout = cli.Seconds(7 * 24 * time.Hour)
	}
	return c
}

func newTierClaim(c *clusterClient) *cobra.Command {
	var q admin.TierClaimRequest
	cmd := &cobra.Command{
		Use: "claim", Short: "Make this cluster the owner of the store", Args: cli.NoArgs,
		Long: `Make this cluster the owner of the store. A cluster stops its uploads and deletions when another cluster has written to the store, or
when its own metadata has gone back to an older state, as after millrace cluster recover. Run this command when you are sure that no
other cluster still needs the store. It refuses while another cluster seems to be running.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var answer admin.TierClaimAnswer
			if err := c.patiently().post(cmd.Context(), "tier/claim", q, &answer); err != nil {
				return err
			}
			return c.done(cmd, outcome{}, "this cluster owns the store; uploads and deletions resume%s", describeAhead(answer.Ahead))
		},
	}
	cmd.Flags().BoolVar(&q.Force, "force", false, "claim the store even if another cluster has written to it in the last minutes")
	c.json(cmd)
	return cmd
}

// describeAhead returns the lines that follow the result of a claim.
func describeAhead(ahead []tier.Ahead) string {
	if len(ahead) == 0 {
		return ""
	}
	var text strings.Builder
	text.WriteString("\nThe store has more than this cluster knows of:")
	for _, a := range ahead {
		if a.End < 0 {
			fmt.Fprintf(&text, "\n  %s-%d: not a tiered partition here; the store has offsets up to %d", oneLine(a.Topic), a.Partition, a.StoreEnd-1)
		} else {
			fmt.Fprintf(&text, "\n  %s-%d: offsets %d to %d", oneLine(a.Topic), a.Partition, a.End, a.StoreEnd-1)
		}
	}
	text.WriteString("\nA partition takes only the objects that agree with its log. The others stay in the store until retention passes them, but are not served.")
	return text.String()
}

func newTierRestore(c *clusterClient) *cobra.Command {
	var q tier.RestoreRequest
	cmd := &cobra.Command{
		Use: "restore [TOPIC...]", Short: "Bring tiered topics back into a new cluster",
		Long: `Bring tiered topics back into a new cluster that was started with the old cluster's --tier. Without a topic it restores all.
Topics keep their ids, settings and offsets, and no record is copied. The cluster then owns the store. Records that were not uploaded,
group offsets, users and ACLs are not restored. The command can be repeated, after an interruption or for more topics.

If objects are missing or damaged, it names their offsets and changes nothing. With --force it restores what is intact, and exits with 1.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if q.Topics = args; q.ReplicationFactor < 0 {
				return cli.Usagef("--replication-factor must be 1 or more")
			}
			var restored tier.Restored
			err := c.patiently().post(cmd.Context(), "tier/restore", q, &restored)
			switch {
			case err != nil:
			case c.asJSON:
				err = cli.WriteJSON(cmd.OutOrStdout(), restored)
			default:
				err = printRestored(cmd.OutOrStdout(), &restored, q.DryRun)
			}
			return cmp.Or(err, restoreVerdict(&restored, q.DryRun))
		},
	}
	cmd.Flags().IntVar(&q.ReplicationFactor, "replication-factor", 0, "replicas of each partition (default: as before, but at most the number of brokers)")
	cmd.Flags().BoolVar(&q.Force, "force", false, "restore even if the old cluster has written to the store in the last minutes, or if objects are missing")
	cmd.Flags().BoolVar(&q.KeepGaps, "keep-gaps", false, "with --force: leave a gap for every missing object that an intact one follows; consumers stop at a gap until the object is back")
	cmd.Flags().BoolVar(&q.DryRun, "dry-run", false, "show what would be restored and what is missing, and change nothing")
	c.json(cmd)
	return cmd
}

// restoreVerdict returns the error with which a restore ends after it has printed its result.
func restoreVerdict(r *tier.Restored, dryRun bool) error {
	switch {
	case r.Refusal != "":
		return fmt.Errorf("the restore would be refused: %s", oneLine(r.Refusal))
	case r.Complete():
		return nil
	case dryRun:
		return errors.New("the restore would be incomplete")
	}
	return errors.New("the topics are restored and in use, but incomplete")
}

func printRestored(w io.Writer, r *tier.Restored, dryRun bool) error {
	verb, lacking := "restored", ""
	if dryRun {
		verb = "would restore"
	}
	if !r.Complete() {
		lacking = ", without what is named below"
	}
	fmt.Fprintf(w, "%s %d topic(s) of cluster %s%s\n", verb, len(r.Topics), cli.Quoted(oneLine(r.ClusterID)), lacking)
	t := cli.NewTable("TOPIC", "PARTITIONS", "RECORDS", "SIZE")
	var notes []string
	for _, topic := range r.Topics {
		t.Row(cli.Quoted(oneLine(topic.Name)), topic.Partitions, topic.Records, units.FormatSize(topic.Bytes))
		if topic.Replicas < topic.FormerReplicas {
			notes = append(notes, fmt.Sprintf("%s has %d replica(s) instead of %d; millrace cluster set-rf adds more", topic.Name, topic.Replicas, topic.FormerReplicas))
		}
		if topic.Missing != "" {
			notes = append(notes, describeMissing(topic.Name, topic.Missing))
		}
	}
	for _, l := range r.Losses {
		notes = append(notes, l.String())
	}
	for _, key := range r.DamagedCatalogs {
		notes = append(notes, key+" is damaged: the last changes of topics, settings and log starts may be missing")
	}
	if len(r.Remaining) > 0 {
		notes = append(notes, "left out, but in the store for a later restore: "+strings.Join(r.Remaining, " "))
	}
	if err := t.Write(w, false); err != nil {
		return err
	}
	for _, note := range notes {
		if _, err := fmt.Fprintln(w, oneLine(note)); err != nil {
			return err
		}
	}
	return nil
}

// describeMissing describes a topic's value of config.TierMissing.
func describeMissing(topic, missing string) string {
	return fmt.Sprintf("topic %s was restored without these offsets (PARTITION:FIRST-LAST): %s; see the setting %s", topic, missing, config.TierMissing)
}
