package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/dirs"
	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/tools/millrace/admin"
	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/server"
)

// NewDiskCommand returns the commands for the data directories of a broker with several.
func NewDiskCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "disk", GroupID: cli.GroupMachine, Short: "List the data directories of a broker, empty one, or give up a lost one", RunE: cli.NeedSubcommand,
		Long: `Manage a broker's data directories, which log.dirs or a repeated --data-dir names. One of them is the home directory: it
holds the metadata (in the folder raft) and the list of all data directories. Pass the home directory to these commands as
--data-dir.`,
	}
	given := &cli.PathList{Paths: []string{server.DefaultDataDir}}
	cmd.PersistentFlags().Var(given, "data-dir", "the broker's home directory, or all its data directories")
	cli.WithEnvironment(cmd.PersistentFlags())
	cmd.AddCommand(newDiskList(given), newDiskEmpty(), newDiskRemove(given), newDiskAdopt(given))
	return cmd
}

// readTable returns the home among some directories, and its table.
func readTable(given *cli.PathList) (home string, t *format.Table, err error) {
	if home, err = dirs.FindHome(cli.SplitPaths(given.String())); err == nil {
		t, err = dirs.ReadTable(disk.OS(), home)
	}
	return home, t, err
}

// isThere reports whether a directory is at the path where its broker last saw it.
func isThere(d *format.TableDir) bool {
	m, err := format.ReadMeta(disk.OS(), filepath.Join(d.Path, format.MetaName))
	return err == nil && m.DirectoryID == d.ID
}

func newDiskList(given *cli.PathList) *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use: "list", Short: "List the data directories with their ids and replicas", Args: cli.NoArgs,
		Long: `List the data directories that the broker knows. The broker may run. A directory is "missing" if it is not at the path where the
broker last saw it, and "suspect" if it has failed or was missing after an unclean stop. While the broker runs, the directories
that get no new replicas are marked "cordoned".`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			home, t, err := readTable(given)
			if err != nil {
				return err
			}
			cordoned := cordonedPaths(cmd.Context(), home)
			out := cli.NewTable("PATH", "ID", "STATE", "REPLICAS")
			if asJSON {
				out.Columns = append(out.Columns, "CORDONED")
			}
			for i := range t.Dirs {
				d := &t.Dirs[i]
				var replicas any = d.Count()
				if d.Replicas == nil && len(t.Dirs) == 1 {
					replicas = "all"
				}
				state, isCordoned := diskState(d, i == 0), cordoned[d.Path] && d.State != format.DirRemoved
				switch {
				case asJSON:
					out.Row(d.Path, d.ID.String(), state, replicas, isCordoned)
				case isCordoned:
					out.Row(d.Path, d.ID.String(), state+",cordoned", replicas)
				default:
					out.Row(d.Path, d.ID.String(), state, replicas)
				}
			}
			return out.Write(cmd.OutOrStdout(), asJSON)
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

// cordonPatience bounds the wait of disk list for a broker, whose disk may hang.
const cordonPatience = 3 * time.Second

// cordonedPaths asks the broker of a home directory which directories are cordoned. It returns none if the broker does not
// respond: reading its metadata instead would take a lock that makes its start fail.
func cordonedPaths(ctx context.Context, home string) map[string]bool {
	ctx, cancel := context.WithTimeout(ctx, cordonPatience)
	defer cancel()
	socket := admin.NewClient(home)
	defer socket.Close()
	req := kmsg.NewPtrDescribeLogDirsRequest()
	req.Topics = []kmsg.DescribeLogDirsRequestTopic{} // without partitions
	resp, err := req.RequestWith(ctx, socket)
	if err != nil {
		return nil
	}
	paths := map[string]bool{}
	for _, d := range resp.Dirs {
		paths[d.Dir] = d.IsCordoned
	}
	return paths
}

func diskState(d *format.TableDir, home bool) string {
	switch {
	case home:
		return "home"
	case d.State == format.DirRemoved:
		return "removed"
	case !isThere(d):
		return "missing"
	case d.State == format.DirSuspect:
		return "suspect"
	default:
		return "present"
	}
}

func newDiskRemove(given *cli.PathList) *cobra.Command {
	var accept bool
	cmd := &cobra.Command{
		Use: "remove PATH|ID", Short: "Give up a lost data directory for good", Args: cli.Exactly(1),
		Long: `Give up a data directory whose disk is lost. The broker must be stopped. Without --accept-loss nothing is changed,
and the command names the partitions that would lose records.

At the next start its replicas leave their ISRs and begin empty in the other directories, or on a new disk at the same path.
Replicated partitions are then copied from their leaders. A partition without another replica loses its records, and in a
cluster has no leader until "millrace topic elect-leader TOPIC --unclean". The old directory is never accepted again.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			return removeDisk(cmd.Context(), cmd.OutOrStdout(), given, args[0], accept)
		},
	}
	cmd.Flags().BoolVar(&accept, "accept-loss", false, "give the directory up: records that no other broker has are lost")
	return cmd
}

func removeDisk(ctx context.Context, w io.Writer, given *cli.PathList, name string, accept bool) error {
	home, t, err := readTable(given)
	if err != nil {
		return err
	}
	d, err := dirs.Find(t, name)
	switch {
	case err != nil:
		return fmt.Errorf("%w; millrace disk list shows those that it has", err)
	case d == &t.Dirs[0]:
		return errors.New("the home directory cannot be removed: it is the node's identity; if it is lost, see: millrace disk adopt")
	case !accept && d.Count() > 0 && d.State != format.DirRemoved:
		fmt.Fprintf(w, "would give up %s (%s, %s) with %d replicas of %d topics\n", d.Path, d.ID, diskState(d, false), d.Count(), len(d.Replicas))
		writeLoss(ctx, w, home, d)
		fmt.Fprintln(w, "nothing was changed: run it with --accept-loss to do this")
		return cli.ErrReported
	}
	if err := dirs.Remove(disk.OS(), home, d.ID); err != nil {
		return err
	}
	cli.Linef(w, "gave up %s (%s) with %d replicas", d.Path, d.ID, d.Count())
	if d.Count() > 0 {
		writeLoss(ctx, w, home, d)
	}
	_, err = fmt.Fprintln(w, "mount an empty disk there, or take the path out of log.dirs, and start the broker")
	return err
}

// writeLoss prints what is lost with a directory, or that this is unknown.
func writeLoss(ctx context.Context, w io.Writer, home string, d *format.TableDir) {
	loss, err := findLoss(ctx, home, d)
	if err != nil {
		cli.Linef(w, "any of them may be the only copy of its partition: the metadata cannot be read: %v", err)
		return
	}
	loss.write(w)
}

func newDiskAdopt(given *cli.PathList) *cobra.Command {
	return &cobra.Command{
		Use: "adopt", Short: "Keep the other data directories of a node whose home is lost", Args: cli.NoArgs,
		Long: `Keep the other data directories of a cluster's node whose home directory is lost. Name each of them with --data-dir. Then
replace the node as if it had lost everything: run "millrace cluster remove NODE", and start the node with --join. Give it
the kept directories and an empty one, which becomes the new home. The kept replicas count as out of sync, and copy only what
they lack.

A standalone broker cannot do this: its topics were in the lost metadata.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			for _, path := range cli.SplitPaths(given.String()) {
				if err := dirs.Release(disk.OS(), path); err != nil {
					return err
				}
				fmt.Fprintf(cmd.OutOrStdout(), "%s will join the next home directory of its node\n", path)
			}
			return nil
		},
	}
}
