package datadir

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/spf13/cobra"

	"millrace/engine"
	"millrace/engine/format"
	"millrace/engine/offline"
	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/meter"
	"millrace/tools/millrace/units"
)

// logRepair is the command line of log repair.
type logRepair struct {
	dirs                               *logDirs
	accept, onlyCopy, truncate, asJSON bool
	nodeID                             int32
	named                              partitionNames // empty: all partitions
}

func newLogRepair(dirs *logDirs) *cobra.Command {
	l := &logRepair{dirs: dirs}
	cmd := &cobra.Command{
		Use: "repair [TOPIC:PARTITION...]", Short: "Repair a damaged data directory by removing corrupt records",
		Long: `Repair a damaged data directory. Without --accept-loss the command changes nothing, and prints what it would do and which
records would be lost. It can be interrupted and run again, and then also lists what the interrupted run has given up.

Corrupt batches are removed, unless the WAL has a copy. All other records keep their offsets, and consumers skip the gap. A lost
checkpoint is rebuilt from the segments. Replaced files are moved to the folder set-aside in the data directory, which you can delete
afterwards. Rewriting a segment needs as much free space as the segment has.

The command leaves the damaged segments of a replicated partition as they are, because the running cluster heals them. If no replica
has an intact copy of the damaged batches, --only-copy removes these batches. With --truncate, or after damage in the WAL, the replica
is truncated at the damage and later fetches the rest from the leader. The node leaves the ISR of repaired partitions. A partition
without another in-sync replica has no leader until you run "millrace topic elect-leader TOPIC --unclean".

If you name partitions, the command leaves the damaged segments of all other partitions as they are, and refuses to discard the last
copy of their records. If you name none, --only-copy applies to every damaged partition, even to those that other replicas could heal.

If both copies of the metadata are damaged, a cluster's node gets it from the other nodes at its next start. A standalone broker gets its
topics back from their logs, without settings, users and ACLs.`,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if l.onlyCopy && l.truncate {
				return cli.Usagef("--only-copy keeps the records after the damage, and --truncate gives them up: choose one")
			}
			if l.named, err = parsePartitionNames(args); err != nil {
				return err
			}
			return dirs.each(l.repairDir)(cmd, args)
		},
	}
	cmd.Flags().BoolVar(&l.accept, "accept-loss", false, "make the repair: records that cannot be verified are lost")
	cmd.Flags().BoolVar(&l.onlyCopy, "only-copy", false, "keep the records after the damage, because no other replica has them")
	cmd.Flags().BoolVar(&l.truncate, "truncate", false, "truncate this replica at the damage, because other replicas have all records")
	cmd.Flags().Int32Var(&l.nodeID, "node-id", -1, "node id, if the directory has lost it")
	cmd.Flags().BoolVar(&l.asJSON, "json", false, "print JSON")
	return cmd
}

// repairDir repairs one data directory, and prints the result.
func (l *logRepair) repairDir(cmd *cobra.Command, dir string) error {
	metadata, err := l.dirs.metadata(dir)
	if err != nil {
		return LogError(err)
	}
	if err := l.named.checkIn(metadata); err != nil {
		return err
	}
	bar := meter.New(cmd.ErrOrStderr(), LogProgressDelay)
	var mu sync.Mutex // the engine warns from goroutines of its own, while no progress is reported
	warn := func(format string, args ...any) {
		mu.Lock()
		defer mu.Unlock()
		bar.Printf(format, args...)
	}
	o, err := l.options(dir, metadata, warn)
	if err != nil {
		return err
	}
	var planned []offline.LostRange
	o.Progress, o.Planned = bar.Update, func(r *offline.RepairReport) {
		if planned = r.Lost; l.onlyCopy && len(l.named) == 0 {
			warnOfOtherReplicas(warn, metadata, planned)
		}
	}
	r, err := offline.Repair(cmd.Context(), o, l.accept)
	bar.Close()
	switch {
	case errors.Is(err, offline.ErrNotNamed):
		return fmt.Errorf("%w; nothing was changed: the command without --accept-loss lists what would be lost, and naming %s accepts that",
			err, lastCopies(metadata, planned))
	case errors.Is(err, offline.ErrLastCopy):
		return fmt.Errorf("%w; nothing was changed: add --only-copy %s to keep them, or --truncate if another replica has them", err, lastCopies(metadata, planned))
	case r == nil:
		return LogError(err)
	}
	result := &repairedDir{Dir: dir, RepairReport: r}
	if err == nil {
		err = l.dirs.repairMetadata(cmd.Context(), metadata, result, l.accept)
	}
	var werr error
	if l.asJSON {
		werr = cli.WriteJSON(cmd.OutOrStdout(), result)
	} else {
		werr = writeRepair(cmd.OutOrStdout(), result, l.accept, err == nil)
	}
	if err == nil {
		err = werr
	}
	if err == nil && l.accept {
		err = offline.ForgetLosses(nil, dir)
	}
	if err == nil && !l.accept && len(r.Before.Problems) > 0 {
		return cli.ErrReported
	}
	return err
}

// options translates the command line for one data directory.
func (l *logRepair) options(dir string, metadata *storedMetadata, warn func(format string, args ...any)) (o offline.RepairOptions, err error) {
	o = offline.RepairOptions{Dir: dir, NodeID: l.nodeID, Partitions: metadata.partitions, OnlyCopy: l.onlyCopy, SearchWAL: true, KeepLosses: true}
	o.Recover = func(ctx context.Context, m format.Meta) error {
		return RecoverLogs(ctx, engine.Options{Dir: dir, NodeID: m.NodeID, ClusterID: m.ClusterID, Warn: warn})
	}
	if len(l.named) > 0 {
		o.Named = l.named.has
	}
	if o.Heals = !l.truncate; o.Heals || o.Named != nil {
		o.LastCopy = metadata.lastCopy
	}
	if l.onlyCopy {
		o.Replicated = metadata.replicated // for the partitions that are not named
		return o, nil
	}
	o.Replicated, err = l.dirs.replicated(dir, metadata, warn)
	return o, err
}

// RecoverLogs opens a data directory and closes it, which writes a checkpoint of everything.
func RecoverLogs(ctx context.Context, o engine.Options) error {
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

func writeLostRanges(w io.Writer, r *offline.RepairReport) {
	if r.Interrupted != "" {
		fmt.Fprintln(w, r.Interrupted)
	}
	for _, l := range r.Lost {
		fmt.Fprintf(w, "lost: %v\n", l)
	}
	if len(r.Lost) == 0 {
		fmt.Fprintln(w, "no records are lost")
	}
}

func writeRepair(w io.Writer, r *repairedDir, accept, succeeded bool) error {
	if len(r.Before.Problems) == 0 {
		if r.Interrupted != "" {
			writeLostRanges(w, r.RepairReport)
		}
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
	writeLostRanges(w, r.RepairReport)
	for _, what := range r.LostMetadata {
		fmt.Fprintf(w, "not restored: %s\n", what)
	}
	for _, l := range r.Left {
		fmt.Fprintf(w, "left: %s-%d: %v\n", l.Topic, l.Partition, offline.OffsetRange{From: l.From, To: l.To})
	}
	if len(r.Left) > 0 {
		fmt.Fprintln(w, "what is left stays damaged, because the intact records around it may be the last copy: start the node and run millrace cluster verify, "+
			"which heals it from the other copies, or names the repair if none has these offsets")
	}
	var err error
	switch {
	case !succeeded:
	case !accept:
		writeRoom(w, r.RepairReport)
		if slices.ContainsFunc(r.Lost, func(l offline.LostRange) bool { return l.Elsewhere }) {
			fmt.Fprintln(w, "other replicas are to have what this one loses; if they are lost themselves, or have less, add --only-copy and name their partitions")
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
