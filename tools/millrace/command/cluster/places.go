package cluster

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"millrace/broker/cluster/balance"
	"millrace/raft/controller/plan"
	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/units"
)

func (c *clusterClient) moveState(ctx context.Context) (*plan.State, error) {
	var s plan.State
	return &s, c.do(ctx, http.MethodGet, "/moves", nil, &s)
}

func newClusterDisks(c *clusterClient) *cobra.Command {
	cmd := &cobra.Command{
		Use: "disks", Short: "Show the bytes and the traffic of every node and disk", Args: cli.NoArgs,
		Long: `Show every data directory of the cluster. A node with several also has a line "all". DATA is the size of the replicas. USED and FREE
are those of the file system. LEADERS counts preferred leaders. IN is the produce rate of the replicas, and OUT what their
leaders send to consumers and followers, as averages over up to 30 minutes. A node that does not respond has only its counts.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			s, err := c.moveState(cmd.Context())
			if err != nil {
				return err
			}
			if c.asJSON {
				return cli.WriteJSON(cmd.OutOrStdout(), s.Disks)
			}
			t := cli.NewTable("NODE", "DISK", "REPLICAS", "LEADERS", "DATA", "USED", "IN", "OUT", "FREE", "STATE")
			for _, u := range withNodeSums(s.Disks) {
				row, free := []any{u.Node, u.Dir}, ""
				for _, text := range usageCells(&u) {
					row = append(row, text)
				}
				if u.Total > 0 {
					free = units.FormatSize(u.Free)
				}
				t.Row(append(row, free, u.State)...)
			}
			return t.Write(cmd.OutOrStdout(), false)
		},
	}
	c.json(cmd)
	return cmd
}

// nodeUsage returns the sum of a node's disks, and their number.
func nodeUsage(disks []plan.Usage, node int32) (sum plan.Usage, count int) {
	sum.Place = plan.Place{Node: node, Dir: "all"}
	for _, u := range disks {
		if u.Node == node {
			sum.Replicas, sum.Leaders, sum.In, sum.Out = sum.Replicas+u.Replicas, sum.Leaders+u.Leaders, sum.In+u.In, sum.Out+u.Out
			if sum.Bytes, count = sum.Bytes+u.Bytes, count+1; u.SharesWith == "" {
				sum.Total, sum.Free = sum.Total+u.Total, sum.Free+u.Free
			}
		}
	}
	return sum, count
}

// withNodeSums puts the sum of each node with several disks before these disks.
func withNodeSums(disks []plan.Usage) (all []plan.Usage) {
	for i, u := range disks {
		if i == 0 || disks[i-1].Node != u.Node {
			if sum, count := nodeUsage(disks, u.Node); count > 1 {
				all = append(all, sum)
			}
		}
		all = append(all, u)
	}
	return all
}

// usageCells returns the columns REPLICAS, LEADERS, DATA, USED, IN and OUT.
func usageCells(u *plan.Usage) []string {
	cells := []string{strconv.Itoa(u.Replicas), strconv.Itoa(u.Leaders), "", "", "", ""}
	if u.Total > 0 {
		copy(cells[2:], []string{units.FormatSize(u.Bytes), fmt.Sprintf("%.0f%%", 100*u.Share()), units.FormatSize(u.In) + "/s", units.FormatSize(u.Out) + "/s"})
	}
	return cells
}

func newClusterReplicas(c *clusterClient) *cobra.Command {
	var node int32
	var under bool
	cmd := &cobra.Command{
		Use: "replicas [TOPIC...]", Short: "Show which replica is on which node and disk", Args: cli.AtLeast(0),
		Long: `List the replicas of some topics, or of all. STATE is leader, in sync, out of sync, offline, adding or removing. DISK and BYTES
are empty for a node that does not respond.`,
		Example: `  millrace cluster replicas orders
  millrace cluster replicas --node 2
  millrace cluster replicas --under-replicated`,
		RunE: func(cmd *cobra.Command, topics []string) error {
			query := url.Values{"topic": topics, "under_replicated": {strconv.FormatBool(under)}}
			if cmd.Flags().Changed("node") {
				query.Set("node", strconv.Itoa(int(node)))
			}
			var list []balance.Replica
			if err := c.do(cmd.Context(), http.MethodGet, "/replicas?"+query.Encode(), nil, &list); err != nil {
				return err
			}
			t := cli.NewTable("TOPIC", "PARTITION", "NODE", "STATE", "DISK", "BYTES")
			for _, r := range list {
				var bytes any
				if r.Bytes != nil {
					bytes = *r.Bytes
				}
				t.Row(r.Topic, r.Partition, r.Node, r.State, r.Dir, bytes)
			}
			return t.Write(cmd.OutOrStdout(), c.asJSON)
		},
	}
	cmd.Flags().Int32Var(&node, "node", 0, "only the replicas on this node")
	cmd.Flags().BoolVar(&under, "under-replicated", false, "only partitions with fewer replicas in sync than they should have")
	c.json(cmd)
	return cmd
}

func newClusterMoves(c *clusterClient) *cobra.Command {
	cmd := &cobra.Command{
		Use: "moves", Short: "Show the running moves with their reasons, and what cannot move", Args: cli.NoArgs,
		Long: `Show the replicas that are moving between nodes or disks. REASON is repair, drain, relief (of a filling disk), racks,
balance, or operator (a reassignment that a command or Kafka's tools have started). The lines after the table name the moves
that are due but cannot be made.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			s, err := c.moveState(cmd.Context())
			if err != nil {
				return err
			}
			w := cmd.OutOrStdout()
			if c.asJSON {
				s.Moves, s.Obstacles = append([]plan.Move{}, s.Moves...), append([]plan.Obstacle{}, s.Obstacles...) // none is [], not null
				return cli.WriteJSON(w, s)
			}
			if cli.Linef(w, "%s", movesLine(s)); len(s.Moves) > 0 {
				err = movesTable(s.Moves).Write(w, false)
			}
			writeObstacles(w, s.Obstacles)
			return err
		},
	}
	c.json(cmd)
	return cmd
}

// modeEffects say what the cluster does by itself in each balance mode. Read-only.
var modeEffects = map[plan.Mode]string{
	plan.Off: "moves nothing by itself", plan.Repair: "rebuilds replicas if they are lost", plan.Full: "rebuilds lost replicas and evens out the load",
}

// movesLine sums up the running moves and the mode.
func movesLine(s *plan.State) string {
	mode := fmt.Sprintf("in balance mode %s, the cluster %s", s.Mode, modeEffects[s.Mode])
	if !s.PausedUntil.IsZero() {
		mode = fmt.Sprintf("balance mode %s, paused until %s", s.Mode, s.PausedUntil.UTC().Format(time.RFC3339))
	}
	var counts []string
	for reason, n := range s.Moving {
		counts = append(counts, fmt.Sprintf("%s %d", reason, n))
	}
	if slices.Sort(counts); len(counts) == 0 {
		return "no move is running; " + mode
	}
	return fmt.Sprintf("moves for %s, with %s left to copy; %s", strings.Join(counts, ", "), units.FormatSize(bytesLeft(s)), mode)
}

// bytesLeft returns what the running moves and those that wait their turn have to copy.
func bytesLeft(s *plan.State) (bytes int64) {
	for _, p := range s.Progress {
		bytes += p.BytesLeft
	}
	return bytes
}

func movesTable(moves []plan.Move) *cli.Table {
	places := func(all []plan.Place) string {
		var names []string
		for _, p := range all {
			names = append(names, strings.TrimSuffix(fmt.Sprintf("%d:%s", p.Node, p.Dir), ":"))
		}
		return strings.Join(names, ",")
	}
	t := cli.NewTable("TOPIC", "PARTITION", "REASON", "FROM", "TO", "TO COPY")
	for _, v := range moves {
		size := units.FormatSize(v.Bytes)
		if v.Action == plan.Reorder || v.Action == plan.Succeed {
			size = string(v.Action) + " only"
		}
		t.Row(v.Topic, v.Partition, v.Reason.String(), places(v.From), places(v.To), size)
	}
	return t
}
