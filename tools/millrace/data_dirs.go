package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"millrace/engine/dirs"
	"millrace/engine/disk"
)

// pathList is the value of a flag that may be repeated. The first use replaces the default.
type pathList struct {
	paths []string
	given bool
}

// Set implements pflag.Value.
func (l *pathList) Set(path string) error {
	if !l.given {
		l.paths, l.given = nil, true
	}
	l.paths = append(l.paths, path)
	return nil
}

// String implements pflag.Value.
func (l *pathList) String() string { return strings.Join(l.paths, ",") }

// Type implements pflag.Value.
func (*pathList) Type() string { return "string" }

func (l *pathList) last() string {
	if len(l.paths) == 0 {
		return ""
	}
	return l.paths[len(l.paths)-1]
}

// splitPaths returns the different paths of a list with commas.
func splitPaths(list string) (paths []string) {
	for path := range strings.SplitSeq(list, ",") {
		if path = strings.TrimSpace(path); path != "" && !slices.Contains(paths, path) {
			paths = append(paths, path)
		}
	}
	return paths
}

// homeFirst reorders log.dirs so that the home directory comes first, which config.Broker.DataDir then returns. The order
// means nothing to Kafka, so a change of it must not start an empty broker.
func (o *serverOptions) homeFirst(p *plan, values map[string]string) error {
	paths := splitPaths(values["log.dirs"])
	if len(paths) < 2 {
		return nil
	}
	home, err := dirs.FindHome(paths)
	if errors.Is(err, dirs.ErrSeveralHomes) && len(o.dataDirs.paths) > 1 && isOnlyDir(o.dataDirs.last()) {
		// Up to release 0.2.0 the last --data-dir replaced the others.
		values["log.dirs"] = o.dataDirs.last()
		p.warnings = append(p.warnings, fmt.Sprintf("only the last --data-dir is used: %v", err))
		return nil
	}
	if errors.Is(err, dirs.ErrSeveralHomes) {
		return usagef("log.dirs (--data-dir): %w", err)
	} else if err != nil {
		return err
	}
	others := slices.DeleteFunc(paths, func(path string) bool { return path == home })
	values["log.dirs"] = strings.Join(append([]string{home}, others...), ",")
	return nil
}

// isOnlyDir reports whether a path has the only data directory of its node.
func isOnlyDir(path string) bool {
	t, err := dirs.ReadTable(disk.OS(), path)
	return err == nil && len(t.Dirs) == 1
}
