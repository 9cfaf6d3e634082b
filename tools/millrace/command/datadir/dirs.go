package datadir

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"millrace/engine"
	"millrace/engine/dirs"
	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/engine/offline"
	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/command/connect"
	"millrace/tools/millrace/server"
)

// logDirs are the data directories that the commands below "log" work on. A command touches only the paths that it was
// given, because they may be copies of those that the table names.
type logDirs struct {
	flags      *pflag.FlagSet
	given      cli.PathList
	configFile string

	// home is the path that has the broker's metadata; empty if none of the paths has it. It is set by each.
	home string
	// used are the paths that each works on, the home first. incomplete is set if the broker has others.
	used       []string
	incomplete bool
	stored     *storedMetadata // of home, once it is read
}

// The JSON results of the commands, one for each directory.
type (
	checkedDir struct {
		Dir string `json:"dir"`
		*offline.CheckReport
	}
	repairedDir struct {
		Dir string `json:"dir"`
		*offline.RepairReport
		LostMetadata []string `json:"lost_metadata,omitempty"`
	}
)

// newLogDirs adds the flags that name the directories.
func newLogDirs(flags *pflag.FlagSet) *logDirs {
	d := &logDirs{flags: flags, given: cli.PathList{Paths: []string{server.DefaultDataDir}}}
	flags.Var(&d.given, "data-dir", "data directory; for a broker with several, repeat the flag or separate the paths by commas")
	flags.StringVar(&d.configFile, "config", "", "take the data directories from log.dirs in the broker's configuration `file`")
	return d
}

// paths returns the paths that the flags name. As for the server, --data-dir replaces what the file says.
func (d *logDirs) paths() ([]string, error) {
	if d.configFile != "" && !d.flags.Changed("data-dir") {
		return d.configuredPaths()
	}
	var paths []string
	for _, value := range d.given.Paths {
		parts := cli.SplitPaths(value)
		if cli.Exists(value) { // a comma may be part of a name
			parts = []string{value}
		}
		for _, path := range parts {
			if !slices.ContainsFunc(paths, func(seen string) bool { return filepath.Clean(seen) == filepath.Clean(path) }) {
				paths = append(paths, path)
			}
		}
	}
	if len(paths) == 0 {
		return nil, cli.Usagef("--data-dir names no directory")
	}
	return paths, nil
}

func (d *logDirs) configuredPaths() ([]string, error) {
	values, err := server.ReadSettings(d.configFile)
	if err != nil {
		return nil, err
	}
	if paths := cli.SplitPaths(values["log.dirs"]); len(paths) > 0 {
		return paths, nil
	}
	if path := values["log.dir"]; path != "" {
		return []string{path}, nil
	}
	return d.given.Paths, nil
}

// each returns a command's function that calls run for each directory, the home first. It continues after a directory that
// fails, unless a broker is running, and ends with the highest exit code.
func (d *logDirs) each(run func(cmd *cobra.Command, dir string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, _ []string) error {
		paths, err := d.survey(cmd.ErrOrStderr())
		if err != nil {
			return err
		}
		if d.used = paths; len(paths) == 1 {
			return run(cmd, paths[0])
		}
		asJSON, _ := cmd.Flags().GetBool("json") // each of the commands has the flag
		var failures []error
		var reported error
		for _, path := range paths {
			if !asJSON {
				fmt.Fprintf(cmd.OutOrStdout(), "== %s\n", path)
			}
			switch err := run(cmd, path); {
			case errors.Is(err, offline.ErrInUse), err != nil && cmd.Context().Err() != nil:
				return err
			case errors.Is(err, cli.ErrReported):
				reported = err
			case errors.Is(err, fs.ErrNotExist), errors.Is(err, offline.ErrNoDataDirectory):
				failures = append(failures, &CannotRun{fmt.Errorf("%s has no data directory: is its disk mounted?", path)})
			case err != nil:
				failures = append(failures, fmt.Errorf("%s: %w", path, err))
			}
		}
		if len(failures) > 0 {
			return errors.Join(failures...)
		}
		return reported
	}
}

// survey returns the paths to work on, and sets d.home. It prints what the result of the command will not cover.
func (d *logDirs) survey(notes io.Writer) ([]string, error) {
	paths, err := d.paths()
	if err != nil {
		return nil, err
	}
	if _, err := dirs.FindHome(paths); errors.Is(err, dirs.ErrSeveralHomes) {
		return nil, &CannotRun{err}
	}
	i := slices.IndexFunc(paths, connect.IsHome)
	if i < 0 {
		return paths, nil
	}
	d.home = paths[i]
	paths = append([]string{d.home}, slices.Delete(paths, i, i+1)...)
	t, err := dirs.ReadTable(disk.OS(), d.home)
	if errors.Is(err, format.ErrBadTable) {
		fmt.Fprintf(notes, "note: %v; the broker makes it again at its next start, if all its disks are mounted\n", err)
	}
	if err != nil {
		return paths, nil // the command reports what else is wrong with the directory
	}
	return d.matchTable(notes, t, paths), nil
}

// matchTable returns the paths without those that the broker does not use, and prints the directories that no path has.
func (d *logDirs) matchTable(notes io.Writer, t *format.Table, paths []string) []string {
	found := map[format.ID]bool{t.Dirs[0].ID: true}
	used := paths[:1:1]
	for _, path := range paths[1:] {
		m, err := connect.ReadIdentity(path)
		row, unknown := dirs.Find(t, path)
		if err == nil {
			row, unknown = dirs.Find(t, m.DirectoryID.String())
		}
		switch {
		case unknown == nil && row.State == format.DirRemoved:
			fmt.Fprintf(notes, "note: %s is skipped: it was given up with millrace disk remove\n", path)
			continue
		case unknown == nil:
			found[row.ID] = true
		case errors.Is(err, fs.ErrNotExist) && cli.Exists(path) && !cli.Exists(filepath.Join(path, format.LogsName)):
			fmt.Fprintf(notes, "note: %s is skipped: the broker has not used it yet\n", path)
			continue
		}
		used = append(used, path)
	}
	for _, row := range t.Dirs {
		if !found[row.ID] && row.State != format.DirRemoved {
			d.incomplete = true
			fmt.Fprintf(notes, "note: the broker has another data directory, last seen at %s; name it with a further --data-dir\n", row.Path)
		}
	}
	return used
}

// metadata returns the metadata that describes the logs of dir. It is empty without the home.
func (d *logDirs) metadata(dir string) (_ *storedMetadata, err error) {
	if d.stored == nil || d.home == "" {
		d.stored, err = ReadMetadata(cmp.Or(d.home, dir))
	}
	return d.stored, err
}

// replicated returns the function that tells a repair of dir whether a partition has other replicas. Only the home knows
// that, so a further directory without its home is refused.
func (d *logDirs) replicated(dir string, metadata *storedMetadata, warn func(format string, args ...any)) (func(engine.TopicID, int32) bool, error) {
	m, err := connect.ReadIdentity(dir)
	switch {
	case m.Home == format.AnyHome: // only a cluster's node adopts directories
		warn("every partition counts as one with other replicas: the home directory of %s is lost", dir)
		return func(engine.TopicID, int32) bool { return true }, nil
	case d.home != "":
	case m.Home != format.ID{}:
		return nil, &CannotRun{fmt.Errorf("%s is one of several data directories of node %d, and only their home directory knows which partitions have other replicas: "+
			"name the home with a further --data-dir, or add --only-copy if no other broker has these records", dir, m.NodeID)}
	case err != nil && cli.Exists(filepath.Join(dir, format.LogsName)):
		warn("%s has no metadata, so its partitions count as the only copies; if the broker has several data directories, name them all", dir)
	}
	return metadata.replicated, nil
}
