package cluster

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"millrace/broker/tier/check"
	"millrace/tools/millrace/admin"
	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/server"
	"millrace/tools/millrace/units"
)

func newTierCheck(c *clusterClient) *cobra.Command {
	var q admin.TierCheckRequest
	cmd := &cobra.Command{
		Use: "check [URL | TOPIC...]", Short: "Test the store, and look for missing or damaged objects", ValidArgsFunction: c.completeTiered,
		Long: `Test the store. A broker writes, reads, lists and deletes a small object, and uploads one of the greatest size, 129 MiB, unless the
store is a directory. It then reads the index of every object of the tiered topics, and names other brokers on which tiered storage fails.
A missing or damaged object is uploaded again if a replica still has its records.
With the URL of a store, the command itself tests the store, with this shell's credentials and without a broker.
The exit code is 1 if anything is wrong.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if q.Topics = args; q.Deep && q.Quick {
				return cli.Usagef("give either --deep or --quick")
			}
			a, err := c.checkTier(cmd, q)
			if err != nil {
				return err
			}
			if c.asJSON {
				err = cli.WriteJSON(cmd.OutOrStdout(), a)
			} else {
				printTierCheck(cmd.OutOrStdout(), &a, q.Deep)
			}
			if n := tierCheckProblems(&a); err == nil && n > 0 {
				return fmt.Errorf("the check found %d problem(s)", n)
			}
			return err
		},
	}
	cmd.Flags().BoolVar(&q.Deep, "deep", false, "download all objects and verify their checksums")
	cmd.Flags().BoolVar(&q.Quick, "quick", false, "skip the large upload, and check only that the store lists each object, without reading its index")
	c.json(cmd)
	return cmd
}

func (c *clusterClient) checkTier(cmd *cobra.Command, q admin.TierCheckRequest) (a admin.TierCheckAnswer, err error) {
	if len(q.Topics) == 0 || !strings.ContainsAny(q.Topics[0], ":/") {
		err = c.patiently().post(cmd.Context(), "tier/check", q, &a)
		return a, err
	}
	if len(q.Topics) > 1 || q.Deep {
		return a, cli.Usagef("topics and --deep need a broker: leave the URL out")
	}
	s, err := server.OpenStore(q.Topics[0])
	if err != nil {
		return a, cli.Usage(err)
	}
	a = admin.TierCheckAnswer{Store: s.String(), Probe: check.Probe(cmd.Context(), s), Partitions: []admin.CheckedPartition{}}
	if !q.Quick {
		a.Largest = check.ProbeSize(cmd.Context(), s, a.Probe)
	}
	return a, nil
}

func tierCheckProblems(a *admin.TierCheckAnswer) (n int) {
	for _, step := range a.Probe {
		n += min(len(step.Error), 1)
	}
	for _, p := range a.Partitions {
		n += min(len(p.Error), 1) + len(p.Damage) + len(p.Refused)
	}
	if a.Largest != nil {
		n += min(len(a.Largest.Error), 1)
	}
	return n + len(a.Nodes)
}

func printTierCheck(w io.Writer, a *admin.TierCheckAnswer, deep bool) {
	fmt.Fprintf(w, "store: %s\n", oneLine(a.Store))
	for _, step := range a.Probe {
		fmt.Fprintf(w, "%-6s %6.0f ms  %s\n", step.Operation, step.Millis, cmp.Or(oneLine(step.Error), "ok"))
	}
	if step := a.Largest; step != nil {
		fmt.Fprintf(w, "%-6s %6.0f ms  %s\n", step.Operation, step.Millis, cmp.Or(oneLine(step.Error), "ok, "+units.FormatSize(check.LargestBytes)))
	}
	for i := range a.Nodes {
		for _, problem := range tierProblems(&a.Nodes[i], "") {
			fmt.Fprintf(w, "node %d: %s\n", a.Nodes[i].ID, oneLine(problem))
		}
	}
	objects, bytes := 0, int64(0)
	for _, p := range a.Partitions {
		objects, bytes = objects+p.Objects, bytes+p.Bytes
		printDamagedObjects(w, &p)
		for _, d := range p.Refused {
			fmt.Fprintf(w, "%s-%d, offsets %d to %d: the store refuses to send them: %s\n", p.Topic, p.Partition, d.Begin, d.End-1, oneLine(d.Error))
		}
		if p.Error != "" {
			fmt.Fprintf(w, "%s-%d could not be checked: %s\n", p.Topic, p.Partition, oneLine(p.Error))
		}
	}
	if len(a.Partitions) > 0 {
		verb := "looked for"
		if deep {
			verb = "read"
		}
		fmt.Fprintf(w, "%s %d object(s) of %d partition(s), %s\n", verb, objects, len(a.Partitions), units.FormatSize(bytes))
	}
}

// printDamagedObjects describes the damage in a partition. It advises giving records up only for an object that no replica can
// upload again.
func printDamagedObjects(w io.Writer, p *admin.CheckedPartition) {
	for _, d := range p.Repaired {
		fmt.Fprintf(w, "%s-%d, offsets %d to %d: %s\n  A replica has uploaded the object again, and it is intact.\n", p.Topic, p.Partition, d.Begin, d.End-1, oneLine(d.Error))
	}
	lostBelow := int64(0)
	for _, d := range p.Damage {
		fmt.Fprintf(w, "%s-%d, offsets %d to %d: %s\n", p.Topic, p.Partition, d.Begin, d.End-1, oneLine(d.Error))
		switch {
		case d.Final:
			lostBelow = d.End
			fmt.Fprintf(w, "  No replica can upload the object again (%s).\n", oneLine(d.Obstacle))
		case d.Obstacle != "":
			fmt.Fprintf(w, "  The object is not uploaded again yet (%s). Remove that obstacle, and run this check again.\n", oneLine(d.Obstacle))
		default:
			fmt.Fprintln(w, "  The broker runs a version that cannot upload an object again. Run this check through an upgraded one.")
		}
		if d.Held {
			fmt.Fprintln(w, "  The replicas keep the records that they have from there on, whatever the local retention is.")
		}
	}
	if lostBelow > 0 {
		fmt.Fprintf(w, "  Put the object back from a backup. If there is none, give up all records below offset %d, also the intact ones, with: millrace topic trim %s:%d --before %[1]d\n",
			lostBelow, p.Topic, p.Partition)
	}
}
