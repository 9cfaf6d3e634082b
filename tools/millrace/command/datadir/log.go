package datadir

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"time"

	"github.com/spf13/cobra"

	"millrace/engine/offline"
	"millrace/internal/printable"
	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/meter"
)

// LogProgressDelay is how long a check or a repair runs before it shows its progress.
const LogProgressDelay = time.Second

// NewLogCommand returns the commands for the data directory of a stopped broker.
func NewLogCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "log", GroupID: cli.GroupMachine, Short: "Dump, check and repair the data directory of a stopped broker", RunE: cli.NeedSubcommand,
		Long: `Dump, check and repair a data directory. The broker must be stopped. Only "repair --accept-loss" writes anything.
With several data directories the commands work on one after the other, and --json prints the results in that order.
docs/internals/storage-format.md describes the files.`,
	}
	dirs := newLogDirs(cmd.PersistentFlags())
	cli.WithEnvironment(cmd.PersistentFlags())
	cmd.AddCommand(newLogDump(dirs), newLogCheck(dirs), newLogRepair(dirs))
	return cmd
}

func newLogDump(dirs *logDirs) *cobra.Command {
	o := offline.DumpOptions{Partition: -1}
	cmd := &cobra.Command{
		Use: "dump", Short: "Print the checkpoints, segments and WAL", Args: cli.NoArgs,
		Long: `Print the identity of the data directory, the checkpoints with the state of each partition log, the segments and the WAL files.
--topic adds the batches of a topic, --records adds every record, and --wal adds every commit of the WAL.`,
		RunE: dirs.each(func(cmd *cobra.Command, dir string) error {
			w := cmd.OutOrStdout()
			if o.JSON {
				w = printable.Exact(w)
			}
			return LogError(offline.Dump(w, nil, dir, o))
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
		Use: "check", Short: "Verify every checksum and invariant", Args: cli.NoArgs,
		Long: `Read the whole data directory with its metadata, and verify every checksum and invariant. Each violation is printed with its file and position.
Leftovers of a crash, and offsets or epochs that the metadata does not explain, are printed as notes. Progress goes to standard error.

The exit code is 0 if nothing is corrupt, 1 if something is, and 2 if the check could not run.`,
		RunE: dirs.each(func(cmd *cobra.Command, dir string) error {
			m := meter.New(cmd.ErrOrStderr(), LogProgressDelay)
			r, err := offline.CheckWithProgress(nil, dir, m.Update)
			m.Close()
			if err != nil {
				return LogError(err)
			}
			metadata, err := dirs.metadata(dir)
			if err != nil {
				return LogError(err)
			}
			r.Problems, r.Notes = append(r.Problems, metadata.problems(dir)...), append(r.Notes, metadata.spreadNotes(r.Logs)...)
			if asJSON {
				err = cli.WriteJSON(cmd.OutOrStdout(), checkedDir{dir, r})
			} else {
				err = writeCheck(cmd.OutOrStdout(), r)
			}
			if err == nil && len(r.Problems) > 0 {
				return cli.ErrReported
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
	switch {
	case len(r.Problems) > 0:
		_, err = fmt.Fprintf(w, "%d problems; 'millrace log repair' says what can be saved, and changes nothing yet\n", len(r.Problems))
	case r.Discards:
		_, err = fmt.Fprintln(w, "the next start discards records at the end of the WAL; nothing is broken otherwise")
	default:
		_, err = fmt.Fprintln(w, "nothing is broken")
	}
	return err
}

// LogError makes an error end the command with exit code 2.
func LogError(err error) error {
	switch {
	case errors.Is(err, offline.ErrInUse):
		return &CannotRun{fmt.Errorf("%w: stop the broker first", err)}
	case errors.Is(err, fs.ErrNotExist):
		return &CannotRun{fmt.Errorf("%w: --data-dir names the data directory", err)}
	}
	if err != nil {
		return &CannotRun{err}
	}
	return nil
}

// CannotRun is an error that prevented the check itself. It has exit code 2.
type CannotRun struct{ err error }

func (e *CannotRun) Error() string { return e.err.Error() }

func (e *CannotRun) Unwrap() error { return e.err }
