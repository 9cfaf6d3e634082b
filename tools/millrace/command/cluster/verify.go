package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/spf13/cobra"

	"millrace/broker/cluster/membership"
	"millrace/broker/monitor/health"
	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/command/datadir"
	"millrace/tools/millrace/meter"
	"millrace/tools/millrace/units"
)

func newClusterVerify(c *clusterClient) *cobra.Command {
	var r membership.VerifyRequest
	var node int32
	cmd := &cobra.Command{
		Use: "verify [TOPIC...]", Short: "Check the stored records now, and heal damaged ones",
		Long: `Read all replicas from their disks now, or those of some topics or of one node. Damaged records are healed from another
replica or from the object store. The brokers do the same in the background once a week. It also works on a standalone broker.

The command then compares the in-sync replicas of each partition. They must have the same log start offset, unless retention
explains the difference. In compacted topics, each key's newest value must also have the same offset. If a partition has more
than 800,000 keys, a random sample of them is compared. The command does not compare other records, keys that are written
during the check, replicas that are out of sync, or the object store.

The check yields to producers. It goes on if the command is interrupted, until --cancel or the next check on the same node.
The exit code is 0 if all records were read, none is damaged any more and no replicas disagree, and otherwise 1.`,
		RunE: func(cmd *cobra.Command, topics []string) error {
			if r.Topics = topics; cmd.Flags().Changed("node") {
				r.Node = &node
			}
			var v membership.Verification
			if err := c.post(cmd.Context(), "verify", r, &v); err != nil {
				return err
			}
			if !c.noWait {
				if err := c.awaitVerification(cmd.Context(), cmd.ErrOrStderr(), &v); err != nil {
					return err
				}
			}
			if c.asJSON {
				return errors.Join(cli.WriteJSON(cmd.OutOrStdout(), v), verdictOf(&v))
			}
			writeVerification(cmd.OutOrStdout(), &v, r.Cancel)
			return verdictOf(&v)
		},
	}
	c.waiting(cmd)
	cmd.Flags().Int32Var(&node, "node", 0, "only the replicas on this node")
	cmd.Flags().Var((*cli.ByteSize)(&r.BytesPerSecond), "rate", "bytes per second to read from each disk, whatever producers do")
	cmd.Flags().BoolVar(&r.Cancel, "cancel", false, "end the running check")
	return cmd
}

// awaitVerification updates v until all its nodes are done. A node that has not responded for the timeout is done, with its error.
func (c *clusterClient) awaitVerification(ctx context.Context, w io.Writer, v *membership.Verification) error {
	m := meter.New(w, datadir.LogProgressDelay)
	defer m.Close()
	heard := map[int32]time.Time{}
	for _, n := range v.Nodes {
		heard[n.Node] = time.Now()
	}
	for pause := 20 * time.Millisecond; ; pause = min(2*pause, max(time.Duration(c.interval), time.Millisecond)) {
		query, busy := url.Values{"id": {v.ID}}, []*membership.NodeVerification(nil)
		var read, total, found int64
		for i, n := range v.Nodes {
			if read, total, found = read+n.ReadBytes, total+max(n.TotalBytes, n.ReadBytes), found+n.Found; !n.Done {
				query.Add("node", fmt.Sprint(n.Node))
				busy = append(busy, &v.Nodes[i])
			}
		}
		if m.Update(fmt.Sprintf("checking, %d damaged place(s) found", found), read, total); len(busy) == 0 {
			return nil
		}
		select {
		case <-ctx.Done():
			return cli.Interrupted(ctx)
		case <-time.After(pause):
		}
		var now membership.Verification
		err := c.do(ctx, http.MethodGet, "/verify?"+query.Encode(), nil, &now)
		if err == nil && len(now.Nodes) != len(busy) {
			err = errors.New("the response is for other nodes")
		}
		for i, n := range busy {
			switch silent := time.Since(heard[n.Node]) > time.Duration(c.timeout); {
			case err != nil:
				n.Error, n.Done = err.Error(), silent
			case now.Nodes[i].Error != "" && !now.Nodes[i].Done:
				n.Error, n.Done = now.Nodes[i].Error, silent
			default:
				*n, heard[n.Node] = now.Nodes[i], time.Now()
			}
		}
	}
}

func writeVerification(w io.Writer, v *membership.Verification, cancelled bool) {
	if len(v.Nodes) == 0 {
		cli.Linef(w, "there are no replicas to check")
	}
	for _, n := range v.Nodes {
		switch read := units.FormatSize(n.ReadBytes); {
		case n.Error != "":
			cli.Linef(w, "node %d: not completed: %s", n.Node, n.Error)
		case cancelled:
			cli.Linef(w, "node %d: the check is cancelled", n.Node)
		case !n.Done:
			cli.Linef(w, "node %d: the check has started; millrace cluster status shows damage that is not healed", n.Node)
		case n.Left != nil:
			cli.Linef(w, "node %d: %s read", n.Node, read)
		case n.Found > 0:
			cli.Linef(w, "node %d: %s read, %d damaged place(s) found and healed", n.Node, read, n.Found)
		default:
			cli.Linef(w, "node %d: %s read, no damage", n.Node, read)
		}
		if n.Left != nil {
			cli.Linef(w, "! node %d has damaged records: %s", n.Node, health.DescribeDamage(n.Left, len(n.Left.List)))
		}
	}
	if !cancelled {
		writeComparisons(w, v)
	}
}

// writeComparisons says which replicas disagree, and what was not compared.
func writeComparisons(w io.Writer, v *membership.Verification) {
	compared, differ := 0, false
	for _, n := range v.Nodes {
		c := n.Compared
		if c == nil {
			continue
		}
		compared, differ = compared+c.Replicas, differ || len(c.Differences) > 0
		for _, d := range c.Differences {
			cli.Linef(w, "! the replicas of %s:%d disagree: %s", d.Topic, d.Partition, d.Text)
		}
		if c.More > 0 {
			cli.Linef(w, "! node %d has found %d more difference(s)", n.Node, c.More)
		}
		if c.Incomplete > 0 {
			cli.Linef(w, "node %d has left out all or part of %d comparison(s), such as %s", n.Node, c.Incomplete, c.Reason)
		}
	}
	if compared > 0 && !differ {
		cli.Linef(w, "no difference was found between %d follower(s) and their leaders; only log starts and the keys of compacted topics are compared", compared)
	}
}

// verdictOf returns an error if damage is left, if replicas disagree, or if a node has left records out.
func verdictOf(v *membership.Verification) error {
	for _, n := range v.Nodes {
		switch {
		case n.Left != nil:
			return fmt.Errorf("node %d has damaged records", n.Node)
		case n.Compared != nil && len(n.Compared.Differences) > 0:
			return fmt.Errorf("the replicas of %s:%d disagree", n.Compared.Differences[0].Topic, n.Compared.Differences[0].Partition)
		case n.Error != "":
			return fmt.Errorf("node %d has not completed the request: %s", n.Node, n.Error)
		}
	}
	return nil
}
