package connect

import (
	"context"
	"errors"
	"fmt"

	"millrace/tools/millrace/cli"
)

// JoinedPaths is the value of --data-dir in commands that use a broker's socket. It collects repeated flags into a list with
// commas, so that these commands take the same flags and variable as the server.
type JoinedPaths string

// Set implements pflag.Value.
func (j *JoinedPaths) Set(path string) error {
	if *j != "" {
		path = "," + path
	}
	*j += JoinedPaths(path)
	return nil
}

// String implements pflag.Value.
func (j *JoinedPaths) String() string { return string(*j) }

// Type implements pflag.Value.
func (*JoinedPaths) Type() string { return "string" }

// Repeatable marks the value as one that a second use of its flag adds to.
func (*JoinedPaths) Repeatable() {}

// findSocketDir returns the directory of a list with commas in which a broker runs. Only the home directory has the socket.
func findSocketDir(ctx context.Context, list string) (string, error) {
	paths := cli.SplitPaths(list)
	if len(paths) < 2 || cli.Exists(list) { // a comma may be part of a name
		return list, dial(ctx, list)
	}
	for _, dir := range paths {
		if err := dial(ctx, dir); err == nil || IsHome(dir) && !errors.Is(err, errNoBrokerHere) {
			return dir, err
		}
	}
	return "", fmt.Errorf("%w: none runs on the data directories %s, or this user may not read them (sudo)", errNoBrokerHere, list)
}
