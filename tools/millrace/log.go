package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"millrace/broker/printable"
	"millrace/engine"
	"millrace/engine/format"
	"millrace/engine/offline"
	"millrace/tools/millrace/meter"
	"millrace/tools/millrace/units"
)

// logProgressDelay is how long a check or a repair runs before it shows its progress.
const logProgressDelay = time.Second

// newLogCommand returns the commands for the data directory of a stopped broker.
func newLogCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "log", GroupID: groupMachine, Short: "Dump, check and repair the data directory of a stopped broker", RunE: needSubcommand,
		Long: `Dump, check and repair a data directory. The broker must be stopped. Only "repair --accept-loss" writes anything.
With several data directories the commands work on one after the other, and --json prints the results in that order.
docs/internals/storage-format.md describes the files.`,
	}
	dirs := newLogDirs(cmd.PersistentFlags())
	withEnvironment(cmd.PersistentFlags())
	cmd.AddCommand(newLogDump(dirs), newLogCheck(dirs), newLogRepair(dirs))
	return cmd
}

func newLogDump(dirs *logDirs) *cobra.Command {
	o := offline.DumpOptions{Partition: -1}
	cmd := &cobra.Command{
		Use: "dump", Short: "Print the checkpoints, segments and WAL", Args: noArgs,
		Long: `Print the identity of the data directory, the checkpoints with the state of each partition log, the segments and the WAL files.
--topic adds the batches of a topic, --records adds every record, and --wal adds every commit of the WAL.`,
		RunE: dirs.each(func(cmd *cobra.Command, dir string) error {
			w := cmd.OutOrStdout()
			if o.JSON {
				w = printable.Exact(w)
			}
			return logError(offline.Dump(w, nil, dir, o))
		}),
	}
	f := cmd.Flags()
	f.SortFlags = false
	f.StringVar(&o.Topic, "topic", "", "only this topic, with its batches")
	f.Int32Var(&o.Partition, "partition", -1, "only this partition (-1: all)")
	f.Int64Var(&o.From, "from", 0, "skip batches below this `offset`")
	f.BoolVar(&o.Records, "records", false, "print keys and values of the records")
	f.BoolVar(&o.WAL, "wal", false, "print the commits of the WAL")
	f.BoolVar(&o.JSON, "json", false, "print JSON, one object per line")
	return cmd
}

func newLogCheck(dirs *logDirs) *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use: "check", Short: "Verify every checksum and invariant", Args: noArgs,
		Long: `Read the whole data directory with its metadata, and verify every checksum and invariant. Each violation is printed with its file and position.
Leftovers of a crash, and offsets or epochs that the metadata does not explain, are printed as notes. Progress goes to standard error.

The exit code is 0 if nothing is corrupt, 1 if something is, and 2 if the check could not run.`,
		RunE: dirs.each(func(cmd *cobra.Command, dir string) error {
			m := meter.New(cmd.ErrOrStderr(), logProgressDelay)
			r, err := offline.CheckWithProgress(nil, dir, m.Update)
			m.Close()
			if err != nil {
				return logError(err)
			}
			metadata, err := dirs.metadata(dir)
			if err != nil {
				return logError(err)
			}
			r.Problems, r.Notes = append(r.Problems, metadata.problems(dir)...), append(r.Notes, metadata.spreadNotes(r.Logs)...)
			if asJSON {
				err = writeJSON(cmd.OutOrStdout(), checkedDir{dir, r})
			} else {
				err = writeCheck(cmd.OutOrStdout(), r)
			}
			if err == nil && len(r.Problems) > 0 {
				return errReported
			}
			return err
		}),
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

func writeCheck(w io.Writer, r *offline.CheckReport) error {
	for _, n := range r.Notes {
		fmt.Fprintf(w, "note: %v\n", n)
	}
	for _, p := range r.Problems {
		fmt.Fprintf(w, "broken: %v\n", p)
	}
	for i := range r.Logs {
		l := &r.Logs[i]
		for _, lost := range l.Lost {
			fmt.Fprintf(w, "damaged: %s, %v\n", l.Name(), lost)
		}
		if l.Quarantine != "" || l.LostTo > l.End {
			fmt.Fprintf(w, "%s can be proved up to offset %d\n", l.Name(), l.End)
		}
	}
	_, err := fmt.Fprintf(w, "%d logs, %d segments with %d batches, %d WAL files with %d commits, %d MiB read: ", len(r.Logs), r.Segments, r.Batches, r.WALFiles, r.Commits, r.Bytes>>20)
	if err != nil {
		return err
	}
	if len(r.Problems) == 0 {
		_, err = fmt.Fprintln(w, "nothing is broken")
	} else {
		_, err = fmt.Fprintf(w, "%d problems; 'millrace log repair' says what can be saved, and changes nothing yet\n", len(r.Problems))
	}
	return err
}

func newLogRepair(dirs *logDirs) *cobra.Command {
	var accept, onlyCopy, truncate, asJSON bool
	var nodeID int32
	cmd := &cobra.Command{
		Use: "repair", Short: "Repair a damaged data directory by removing corrupt records", Args: noArgs,
		Long: `Repair a damaged data directory. Without --accept-loss the command changes nothing, and prints what it would do and which
records would be lost. It can be interrupted and run again.

Corrupt batches are removed from segments and from the WAL. All other records keep their offsets, and consumers skip the gap. A lost
checkpoint is rebuilt from the segments. Replaced files are moved to the folder set-aside in the data directory, which you can delete
afterwards. Rewriting a segment needs as much free space as the segment has.

The damaged segments of a partition with other replicas are left as they are, because the running cluster heals them. If no replica has
the damaged batches, --only-copy removes them. With --truncate, or after damage in the WAL, the replica ends at the damage and fetches the
rest from the leader. The node leaves the ISR of repaired partitions. A partition without another in-sync replica has no leader until
"millrace topic elect-leader TOPIC --unclean".

If both copies of the metadata are damaged, a cluster's node gets it from the other nodes at its next start. A standalone broker gets its
topics back from their logs, without settings, users and ACLs.`,
		RunE: dirs.each(func(cmd *cobra.Command, dir string) error {
			if onlyCopy && truncate {
				return usagef("--only-copy keeps the records after the damage, and --truncate gives them up: choose one")
			}
			metadata, err := dirs.metadata(dir)
			if err != nil {
				return logError(err)
			}
			bar := meter.New(cmd.ErrOrStderr(), logProgressDelay)
			var mu sync.Mutex // the engine warns from goroutines of its own, while no progress is reported
			warn := func(format string, args ...any) {
				mu.Lock()
				defer mu.Unlock()
				bar.Printf(format, args...)
			}
			o := offline.RepairOptions{Dir: dir, NodeID: nodeID, Progress: bar.Update, Partitions: metadata.partitions}
			if !truncate {
				o.Heals, o.LastCopy = true, metadata.lastCopy
			}
			o.Recover = func(ctx context.Context, m format.Meta) error {
				return recoverLogs(ctx, engine.Options{Dir: dir, NodeID: m.NodeID, ClusterID: m.ClusterID, Warn: warn})
			}
			if !onlyCopy {
				if o.Replicated, err = dirs.replicated(dir, metadata, warn); err != nil {
					return err
				}
			}
			r, err := offline.Repair(cmd.Context(), o, accept)
			bar.Close()
			if errors.Is(err, offline.ErrLastCopy) {
				return fmt.Errorf("%w; nothing was changed: add --only-copy to keep them, or --truncate if another replica has them", err)
			} else if r == nil {
				return logError(err)
			}
			result := &repairedDir{Dir: dir, RepairReport: r}
			if err == nil {
				err = dirs.repairMetadata(cmd.Context(), metadata, result, accept)
			}
			var werr error
			if asJSON {
				werr = writeJSON(cmd.OutOrStdout(), result)
			} else {
				werr = writeRepair(cmd.OutOrStdout(), result, accept, err == nil)
			}
			if err == nil {
				err = werr
			}
			if err == nil && !accept && len(r.Before.Problems) > 0 {
				return errReported
			}
			return err
		}),
	}
	cmd.Flags().BoolVar(&accept, "accept-loss", false, "make the repair: records that cannot be verified are lost")
	cmd.Flags().BoolVar(&onlyCopy, "only-copy", false, "no other replica has the records after the damage: keep them")
	cmd.Flags().BoolVar(&truncate, "truncate", false, "other replicas have all records: end this one at the damage")
	cmd.Flags().Int32Var(&nodeID, "node-id", -1, "node id, if the directory has lost it")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

// recoverLogs opens a data directory and closes it, which writes a checkpoint of everything.
func recoverLogs(ctx context.Context, o engine.Options) error {
	e, err := engine.Open(o)
	if err != nil {
		return fmt.Errorf("the directory still does not open: %w", err)
	}
	return e.Close(ctx)
}

// writeRoom says how much space a repair takes.
func writeRoom(w io.Writer, r *offline.RepairReport) {
	need := r.NeedBytes + r.RefillBytes
	if need == 0 {
		return
	}
	fmt.Fprintf(w, "space: up to %s of %s free", units.FormatSize(need), units.FormatSize(r.FreeBytes))
	if r.RefillBytes > 0 {
		fmt.Fprintf(w, ", of which %s when the other replicas send their records", units.FormatSize(r.RefillBytes))
	}
	fmt.Fprintln(w, "; what is replaced keeps its space in set-aside/")
	switch {
	case r.NeedBytes > r.FreeBytes:
		fmt.Fprintln(w, "the disk may be too small: copy the data directory to a larger one, and repair the copy")
	case need > r.FreeBytes:
		fmt.Fprintln(w, "the disk may fill up: move set-aside/ to another disk before you start the broker")
	}
}

func writeRepair(w io.Writer, r *repairedDir, accept, succeeded bool) error {
	if len(r.Before.Problems) == 0 {
		_, err := fmt.Fprintln(w, "nothing is broken")
		return err
	}
	for _, p := range r.Before.Problems {
		fmt.Fprintf(w, "broken: %v\n", p)
	}
	for _, a := range r.Actions {
		if accept {
			fmt.Fprintf(w, "done: %s\n", a)
		} else {
			fmt.Fprintf(w, "would %s\n", a)
		}
	}
	for _, l := range r.Lost {
		fmt.Fprintf(w, "lost: %v\n", l)
	}
	if len(r.Lost) == 0 {
		fmt.Fprintln(w, "no records are lost")
	}
	for _, what := range r.LostMetadata {
		fmt.Fprintf(w, "not restored: %s\n", what)
	}
	for _, l := range r.Left {
		fmt.Fprintf(w, "left: %s-%d: %v\n", l.Topic, l.Partition, offline.OffsetRange{From: l.From, To: l.To})
	}
	if len(r.Left) > 0 {
		fmt.Fprintln(w, "what is left stays damaged, because the intact records around it may be the last copy: start the node and run millrace cluster verify, "+
			"which heals it from the other replicas; if none has these offsets, repair with --only-copy")
	}
	var err error
	switch {
	case !succeeded:
	case !accept:
		writeRoom(w, r.RepairReport)
		if slices.ContainsFunc(r.Lost, func(l offline.LostRange) bool { return l.Elsewhere }) {
			fmt.Fprintln(w, "other replicas are to have what this one loses; if they are lost themselves, or have less, add --only-copy")
		}
		_, err = fmt.Fprintln(w, "nothing was changed: run it with --accept-loss to do this")
	case r.After != nil && len(r.After.Problems) == 0:
		_, err = fmt.Fprintln(w, "repaired: the directory passes the check")
		if err == nil && r.SetAside != "" {
			_, err = fmt.Fprintf(w, "what was taken out of use is in %s\n", r.SetAside)
		}
	}
	return err
}

// logError makes an error end the command with exit code 2.
func logError(err error) error {
	switch {
	case errors.Is(err, offline.ErrInUse):
		return &cannotRun{fmt.Errorf("%w: stop the broker first", err)}
	case errors.Is(err, fs.ErrNotExist):
		return &cannotRun{fmt.Errorf("%w: --data-dir names the data directory", err)}
	}
	if err != nil {
		return &cannotRun{err}
	}
	return nil
}

// cannotRun is an error that prevented the check itself. It has exit code 2.
type cannotRun struct{ err error }

func (e *cannotRun) Error() string { return e.err.Error() }
func (e *cannotRun) Unwrap() error { return e.err }
