package cluster

import (
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"millrace/broker/cluster/membership"
	"millrace/raft/controller/plan"
	"millrace/tools/millrace/admin"
	"millrace/tools/millrace/cli"
)

// pauseFlags are the flags of a state that ends by itself.
type pauseFlags struct {
	length cli.Seconds
	undo   bool
}

func (f *pauseFlags) register(cmd *cobra.Command, what string) {
	f.length = cli.Seconds(4 * time.Hour)
	cmd.Flags().Var(&f.length, "for", "time after which the "+what+" ends by itself, at most 30 days")
	cmd.Flags().BoolVar(&f.undo, "undo", false, "end the "+what+" now")
}

// send begins or ends the state, and returns its end.
func (f *pauseFlags) send(cmd *cobra.Command, c *clusterClient, route string, node *int32) (until string, err error) {
	r := admin.PauseRequest{Node: node, Seconds: time.Duration(f.length).Seconds()}
	switch {
	case f.undo && cmd.Flags().Changed("for"):
		return "", cli.Usagef("--undo and --for contradict each other")
	case f.undo:
		r.Seconds = 0
	case r.Seconds <= 0 || time.Duration(f.length) > admin.PauseMax:
		return "", cli.Usagef("--for must be more than 0 and at most 30 days")
	}
	var answer admin.PauseAnswer
	err = c.post(cmd.Context(), route, r, &answer)
	return answer.Until.UTC().Format(time.RFC3339), err
}

func newClusterPause(c *clusterClient) *cobra.Command {
	var flags pauseFlags
	cmd := &cobra.Command{
		Use: "pause", Short: "Stop repair, relief, drains and balance for a while", Args: cli.NoArgs,
		Long: `Pause the controller's moves of replicas: it starts no new move, and its running moves stop copying. Reassignments that an
operator has started continue, and replicas still catch up after a restart. The time for which a node is down still counts
toward millrace.balance.repair.ms.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			until, err := flags.send(cmd, c, "pause", nil)
			switch {
			case err != nil:
				return err
			case flags.undo:
				return c.done(cmd, outcome{}, "moves go on")
			}
			return c.done(cmd, outcome{}, "moves are paused until %s", until)
		},
	}
	flags.register(cmd, "pause")
	c.json(cmd)
	return cmd
}

func newClusterMaintenance(c *clusterClient) *cobra.Command {
	var flags pauseFlags
	cmd := &cobra.Command{
		Use: "maintenance NODE", Short: "Move the leaderships off a node and postpone its repair, for a while", Args: cli.Exactly(1),
		Long: `Prepare a node for work that may take longer than millrace.balance.repair.ms. Its leaderships move to other nodes, it gets no new
replicas, and its replicas are not rebuilt elsewhere. The controller cancels the moves that it has started to this node. The
command waits until the node leads only partitions that have no other replica in sync.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			id, err := nodeArgument(args[0])
			if err != nil {
				return err
			}
			until, err := flags.send(cmd, c, "maintenance", &id)
			if err != nil {
				return err
			}
			c.warnOfMoves(cmd, id, flags.undo)
			switch {
			case flags.undo:
				return c.done(cmd, outcome{Node: &id}, "the maintenance of node %d has ended", id)
			case c.noWait:
				return c.done(cmd, outcome{Node: &id, Pending: true}, "node %d is in maintenance until %s", id, until)
			}
			leads := 0
			err = c.wait(cmd.Context(), cmd.ErrOrStderr(), "see millrace cluster status", func(s membership.ClusterStatus) (progress, error) {
				n, _ := s.Node(id)
				leads = n.Leads
				return progress{text: fmt.Sprintf("node %d leads %d partition(s)", id, leads), done: leads == 0 || s.Partitions.LeadersToMove == 0}, nil
			})
			switch {
			case err != nil:
				return err
			case leads > 0:
				return c.done(cmd, outcome{Node: &id}, "node %d is in maintenance until %s; it still leads %d partition(s) that have no other replica in sync", id, until, leads)
			}
			return c.done(cmd, outcome{Node: &id}, "node %d is in maintenance until %s, and leads nothing", id, until)
		},
	}
	flags.register(cmd, "maintenance")
	c.waiting(cmd)
	return cmd
}

// warnOfMoves warns of the reassignments that go on to a node in maintenance, or of the repair that follows the maintenance's end.
func (c *clusterClient) warnOfMoves(cmd *cobra.Command, id int32, ended bool) {
	s, err := c.moveState(cmd.Context())
	if err != nil {
		return
	}
	down := func(u plan.Usage) bool { return u.Node == id && u.Dir == "" && u.Replicas > 0 }
	adds := func(v plan.Move) bool {
		return v.Action == plan.Reassign && slices.ContainsFunc(v.To, func(to plan.Place) bool { return to.Node == id })
	}
	switch {
	case ended && s.Mode != plan.Off && slices.ContainsFunc(s.Disks, down):
		cli.Linef(cmd.ErrOrStderr(), "warning: node %d is down, so its repair may begin within a minute; start a node before you end its maintenance", id)
	case !ended && slices.ContainsFunc(s.Moves, adds):
		cli.Linef(cmd.ErrOrStderr(), "warning: reassignments still move replicas to node %d; see millrace cluster moves, and millrace topic reassign --cancel", id)
	}
}
