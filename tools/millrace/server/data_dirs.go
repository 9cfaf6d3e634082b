package server

import (
	"errors"
	"slices"
	"strings"

	"millrace/engine/dirs"
	"millrace/tools/millrace/cli"
)

// homeFirst reorders log.dirs so that the home directory comes first, which config.Broker.DataDir then returns. The order
// means nothing to Kafka, so a change of it must not start an empty broker.
func homeFirst(values map[string]string) error {
	paths := cli.SplitPaths(values["log.dirs"])
	if len(paths) < 2 {
		return nil
	}
	home, err := dirs.FindHome(paths)
	if errors.Is(err, dirs.ErrSeveralHomes) {
		return cli.Usagef("log.dirs (--data-dir): %w", err)
	} else if err != nil {
		return err
	}
	others := slices.DeleteFunc(paths, func(path string) bool { return path == home })
	values["log.dirs"] = strings.Join(append([]string{home}, others...), ",")
	return nil
}
