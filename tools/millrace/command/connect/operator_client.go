package connect

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/internal/printable"
	"millrace/tools/millrace/admin"
	"millrace/tools/millrace/cli"
)

// OperatorClient sends admin requests: to the broker on this machine over its socket, which needs no login, or to any broker as a client.
type OperatorClient struct {
	ClientOptions
	DataDir string
}

// Register adds the flags to a command and to those below it.
func (o *OperatorClient) Register(cmd *cobra.Command) *OperatorClient {
	o.ClientOptions.Register(cmd)
	o.Set.Lookup("bootstrap-servers").DefValue = "[]" // the help must not promise the usual port: without the flag the command uses a socket
	o.Set.Lookup("command-config").Usage = commandConfigUsage
	fs := pflag.NewFlagSet("operator", pflag.ContinueOnError)
	fs.Var((*JoinedPaths)(&o.DataDir), "data-dir", "data directory of a broker on this machine: the command uses its "+admin.SocketName+" without authentication (default: the usual directories, unless --bootstrap-servers or --command-config is given)")
	o.Set.AddFlagSet(cli.WithEnvironment(fs))
	MarkRivals(o.Set, "bootstrap-servers", "command-config")
	cmd.PersistentFlags().AddFlagSet(fs)
	return o
}

// Elsewhere reports whether a broker is to be asked as a client.
func (o *OperatorClient) Elsewhere() bool {
	return o.Set.Changed("bootstrap-servers") || o.Set.Changed("command-config")
}

// Request calls f with what sends its requests.
func (o *OperatorClient) Request(ctx context.Context, f func(context.Context, kmsg.Requestor) error) error {
	if o.Elsewhere() {
		return o.Client(ctx, func(ctx context.Context, client *kgo.Client) error {
			if err := o.checkDataDir(ctx, client); err != nil {
				return err
			}
			return f(ctx, client)
		})
	}
	dir, err := FindBroker(ctx, o.DataDir)
	if errors.Is(err, errNoBrokerHere) { // and not whatever answers at the usual port, which would get the password of a new user
		return fmt.Errorf("%w; --bootstrap-servers and --command-config connect to a broker elsewhere", err)
	}
	if err != nil {
		return err
	}
	socket := admin.NewClient(dir)
	defer socket.Close()
	ctx, cancel := o.Within(ctx)
	defer cancel()
	return f(ctx, socket)
}

// checkDataDir refuses a --data-dir on the command line whose broker belongs to another cluster than the client's.
func (o *OperatorClient) checkDataDir(ctx context.Context, client *kgo.Client) error {
	if !Typed(o.Set, "data-dir") {
		return nil
	}
	flag, local := "--bootstrap-servers", ""
	if !Typed(o.Set, "bootstrap-servers") {
		flag = CommandConfigFlag
	}
	if dir, err := FindBroker(ctx, o.DataDir); err == nil {
		socket := admin.NewClient(dir)
		defer socket.Close()
		local = ClusterID(ctx, socket)
	}
	return CheckSameCluster(o.Notices(), flag, ClusterID(ctx, client), local, flag+" is used")
}

// ClusterID returns the id of a broker's cluster, or "" if the broker does not tell it.
func ClusterID(ctx context.Context, r kmsg.Requestor) string {
	cluster, err := kmsg.NewPtrDescribeClusterRequest().RequestWith(ctx, r)
	if err != nil {
		return ""
	}
	return cluster.ClusterID
}

// usualDataDirs are the directories of brokers that were started without --data-dir, by make cluster, or from packages.
var usualDataDirs = []string{"data", "data/node-*", "data/cluster/node-*", "/var/lib/millrace", "/var/lib/millrace/node-*"}

var errNoBrokerHere = errors.New("no broker of this machine was found")

// FindBroker returns the data directory whose broker runs: dir, or if that is empty the first of the usual ones.
func FindBroker(ctx context.Context, dir string) (string, error) {
	if dir != "" {
		return findSocketDir(ctx, dir)
	}
	for _, pattern := range usualDataDirs {
		found, _ := filepath.Glob(pattern) // fails only if the pattern is malformed
		for _, dir := range found {
			if err := dial(ctx, dir); err == nil || errors.Is(err, fs.ErrPermission) {
				return dir, err
			}
		}
	}
	return "", fmt.Errorf("%w: none runs on %s; --data-dir names its directory", errNoBrokerHere, strings.Join(usualDataDirs, ", "))
}

// dial looks whether the broker of a data directory runs, and says what to do if it cannot be asked.
func dial(ctx context.Context, dir string) error {
	conn, err := admin.DialSocket(ctx, dir)
	switch {
	case err == nil:
		return conn.Close()
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("%s: only the broker's user and root may use it (sudo), or authenticate with --command-config: %w", filepath.Join(dir, admin.SocketName), fs.ErrPermission)
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ECONNREFUSED):
		return fmt.Errorf("%w: none runs on the data directory %s", errNoBrokerHere, dir)
	default:
		return fmt.Errorf("%s: %w", filepath.Join(dir, admin.SocketName), err)
	}
}

// TypedConnection returns the flags by which the user has chosen the cluster, for a command that is printed.
func (o *OperatorClient) TypedConnection() (flags string) {
	for _, name := range []string{"bootstrap-servers", "command-config", "data-dir"} {
		if !Typed(o.Set, name) {
			continue
		}
		value := o.Set.Lookup(name).Value
		text := value.String()
		if list, ok := value.(interface{ GetSlice() []string }); ok {
			text = strings.Join(list.GetSlice(), ",")
		}
		flags += " " + printable.ShellFlag("--"+name, text)
	}
	return flags
}
