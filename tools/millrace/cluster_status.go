package main

import (
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"millrace/broker/membership"
)

func newClusterStatus(c *clusterClient) *cobra.Command {
	var check bool
	cmd := &cobra.Command{
		Use: "status", Short: "Show nodes, controller, partitions", Args: noArgs,
		Long: `Show the nodes of a cluster, its controller, and the state of its partitions.

STATE: live, fenced (silent, starting, or its disk failed: it leads nothing), stopping, stopped (in order), absent (never
started), draining, and disk full (it keeps only what no other node can take).
ROLE: voters decide on the metadata, the others follow it; a removed node has left it, but its
replicas must still be moved. HEARD is the age of the last heartbeat that the answering node (marked with *) received.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			s, err := c.status(cmd.Context())
			if err != nil {
				return err
			}
			if c.asJSON {
				err = writeJSON(cmd.OutOrStdout(), s)
			} else {
				err = writeStatus(cmd.OutOrStdout(), &s)
			}
			if wrong := troubles(&s); err == nil && check && len(wrong) > 0 {
				err = fmt.Errorf("the cluster is not well: %s", wrong[0])
			}
			return err
		},
	}
	c.json(cmd)
	cmd.Flags().BoolVar(&check, "check", false, "exit with 1 if a node, a partition or a certificate is not as it should be")
	return cmd
}

func writeStatus(w io.Writer, s *membership.ClusterStatus) error {
	controller := "no controller"
	if s.Controller >= 0 {
		controller = fmt.Sprintf("controller: node %d (epoch %d)", s.Controller, s.ControllerEpoch)
	}
	fmt.Fprintf(w, "cluster %s, level %d, %s\n", s.ClusterID, s.Level, controller)
	p := s.Partitions
	fmt.Fprintf(w, "%d partitions: %d without a leader, %d below min.insync.replicas, %d not fully in sync, %d moving\n\n",
		p.Total, p.Offline, p.UnderMinISR, p.UnderReplicated, p.Moving)
	t := newTable("NODE", "STATE", "ROLE", "ADDRESS", "CLUSTER PORT", "RACK", "LEADS", "IN SYNC", "REPLICAS", "HEARD", "METADATA")
	for _, n := range s.Nodes {
		id, state, role := strconv.Itoa(int(n.ID)), string(n.State), "follows"
		if n.ID == s.AnsweredBy {
			id += "*"
		}
		if n.Draining {
			state += ", draining"
		}
		if n.DiskFull {
			state += ", disk full"
		}
		switch {
		case n.Voter:
			role = "voter"
		case n.ReplicaID == 0:
			role = "removed"
		}
		var heard, metadata any = "-", n.MetadataIndex
		if n.Heard >= 0 {
			heard = n.Heard.Duration().Round(100 * time.Millisecond)
		}
		switch {
		case n.ReplicaID == 0:
			metadata = nil
		case !n.Reachable:
			metadata = "unreachable"
		}
		t.row(id, state, role, n.Address, n.ClusterAddr, n.Rack, n.Leads, n.InSync, n.Replicas, heard, metadata)
	}
	if err := t.write(w, false); err != nil {
		return err
	}
	for _, wrong := range troubles(s) {
		fmt.Fprintf(w, "! %s\n", wrong)
	}
	for _, line := range slices.Concat(expiringCertificates(s, time.Now()), openNodes(s)) {
		fmt.Fprintln(w, line)
	}
	if s.LevelPossible > s.Level {
		fmt.Fprintf(w, "all nodes support level %d: millrace cluster finalize puts it in force; older versions cannot start after that\n", s.LevelPossible)
	} else if level := newestLevel(s); level > s.Level {
		fmt.Fprintf(w, "level %d can be put in force once every node knows it%s\n", level, behind(s, level))
	}
	return nil
}

// openNodes returns a line for each node whose clients may do everything. That is not a trouble, because a cluster may run in
// a trusted network. A node that listens on loopback only is named while others have an authorizer.
func openNodes(s *membership.ClusterStatus) (lines []string) {
	protected := slices.ContainsFunc(s.Nodes, func(n membership.NodeStatus) bool { return n.Authorizer != nil && *n.Authorizer })
	for _, n := range s.Nodes {
		switch {
		case len(n.Open) > 0:
			lines = append(lines, fmt.Sprintf("node %d is open: whoever reaches %s may do everything, in the whole cluster; --secure protects it", n.ID, strings.Join(n.Open, " or ")))
		case protected && n.Authorizer != nil && !*n.Authorizer:
			lines = append(lines, fmt.Sprintf("node %d is open: it has no authorizer, so its clients, also those on loopback, may do everything, in the whole cluster; --secure protects it", n.ID))
		}
	}
	return lines
}

// troubles returns the problems that an operator should solve, the worst first.
func troubles(s *membership.ClusterStatus) (wrong []string) {
	say := func(format string, args ...any) { wrong = append(wrong, fmt.Sprintf(format, args...)) }
	// Causes come before their effects.
	wrong = expiredCertificates(s, time.Now())
	for _, n := range s.Nodes {
		if n.Rejection != "" {
			say("nodes %d and %d refuse each other: %s", s.AnsweredBy, n.ID, n.Rejection)
		}
	}
	if n := s.Partitions.Offline; n > 0 {
		say("%d partition(s) without a leader cannot be read or written%s", n, leaderless(&s.Partitions))
	}
	if n := s.Partitions.UnderMinISR; n > 0 {
		say("%d partition(s) refuse acks=all: fewer replicas are in sync than min.insync.replicas wants", n)
	}
	if s.Controller < 0 {
		say("there is no controller: nothing can be created, elected or moved, and the states and leaders shown here may be outdated")
	}
	if all, up := s.Voters(); up < all {
		say("%d of %d voters can be reached; the metadata needs %d", up, all, all/2+1)
		if up <= all/2 {
			say("start the missing voters; if too many of their directories are lost for good, see millrace cluster recover --help")
		}
	}
	for _, n := range s.Nodes {
		if n.State != membership.NodeLive {
			say("node %d is %s", n.ID, n.State)
		}
		if n.DiskFull {
			say("the disk of node %d is full: it refuses records for the %d partition(s) that it still leads, and returns by itself "+
				"when it has room; delete topics or records, or lower retention", n.ID, n.Leads)
		}
	}
	if n := s.Partitions.UnderReplicated; n > 0 {
		say("%d partition(s) have fewer replicas in sync than they should", n)
	}
	return wrong
}

// leaderless names the partitions without a leader, and how to get one.
func leaderless(p *membership.PartitionSummary) string {
	if len(p.Leaderless) == 0 { // an older node does not list them
		return ": start the nodes that hold them"
	}
	var names []string
	for _, l := range p.Leaderless {
		names = append(names, fmt.Sprintf("%s:%d %v", l.Topic, l.Partition, l.Nodes))
	}
	text := strings.Join(names, ", ")
	if more := p.Offline - len(names); more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return fmt.Sprintf(": %s. Start one of the nodes in brackets. If they are lost for good, millrace topic elect-leader %s --unclean "+
		"goes on with what another replica has, where there is one", text, p.Leaderless[0].Topic)
}
