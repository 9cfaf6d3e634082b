package cluster

import (
	"fmt"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"millrace/raft/controller/plan"
	"millrace/tools/millrace/admin"
	"millrace/tools/millrace/cli"
)

func newDiskEmpty() *cobra.Command {
	var request admin.EmptyRequest
	var node int32
	c := new(clusterClient)
	cmd := &cobra.Command{
		Use: "empty PATH", Short: "Move all replicas off a data directory of a running broker", Args: cli.Exactly(1),
		Long: `Cordon a data directory and move its replicas away: to the node's other disks while they have room, and then to other nodes. The
command refuses if they cannot all move. It waits until the directory holds no replica; Ctrl-C ends the waiting, not the moves.
The directory takes no replicas until --undo.`,
		Example: `  millrace disk empty --data-dir /mnt/a/millrace /mnt/b/millrace
  millrace disk empty --admin-addr node1:9644 --node 3 /mnt/b/millrace`,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if request.Path, err = filepath.Abs(args[0]); err != nil {
				return err
			}
			if cmd.Flags().Changed("node") {
				request.Node = &node
			}
			var answer admin.NodeRequest
			if err := c.post(cmd.Context(), "empty-disk", request, &answer); err != nil {
				return err
			}
			at := plan.Place{Node: *answer.Node, Dir: request.Path}
			switch {
			case request.Undo:
				return c.done(cmd, outcome{Node: &at.Node}, "%s of node %d takes replicas again", at.Dir, at.Node)
			case c.noWait:
				return c.done(cmd, outcome{Node: &at.Node, Pending: true}, "%s of node %d is being emptied", at.Dir, at.Node)
			}
			if err := c.waitForMoves(cmd, emptied(at)); err != nil {
				return err
			}
			return c.done(cmd, outcome{Node: &at.Node}, "%s of node %d holds no replica any more, and takes none until millrace disk empty --undo", at.Dir, at.Node)
		},
	}
	c.register(cmd).waiting(cmd)
	cmd.Flags().Int32Var(&node, "node", 0, "the node that has the directory (default: the one that responds)")
	cmd.Flags().BoolVar(&request.Undo, "undo", false, "stop emptying the directory, so that it takes replicas again")
	cmd.Flags().BoolVar(&request.Force, "force", false, "move the replicas that can move, even if others cannot")
	return cmd
}

// emptied returns a check that is done when a directory holds no replica.
func emptied(at plan.Place) func(*plan.State) (progress, error) {
	stuck, seen := drainWatch{place: at}, false
	return func(s *plan.State) (progress, error) {
		i := slices.IndexFunc(s.Disks, func(u plan.Usage) bool { return u.Place == at })
		switch {
		case i < 0:
			return progress{text: fmt.Sprintf("node %d does not respond", at.Node)}, nil
		case s.Disks[i].State == "" && seen:
			return progress{}, fmt.Errorf("the emptying of %s was cancelled", at.Dir)
		}
		seen = seen || s.Disks[i].State == "emptying"
		held := s.Disks[i].Replicas
		why, err := stuck.look(s)
		return progress{text: fmt.Sprintf("%s holds %d replica(s)%s", at.Dir, held, why), done: held == 0 && s.Disks[i].State != "", copies: true}, err
	}
}
