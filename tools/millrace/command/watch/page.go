package watch

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/tools/millrace/admin"
	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/command/connect"
	"millrace/tools/millrace/internal/records"
	"millrace/tools/millrace/internal/schemas"
	"millrace/tools/millrace/server"
)

// defaultPagePort is below the admin ports of a local cluster.
const defaultPagePort = 9640

// pageOptions say where millrace page gets its data.
type pageOptions struct {
	connect.ClientOptions
	registry schemas.Options
	dataDir  string
	port     uint16
}

// NewPageCommand returns the command millrace page.
func NewPageCommand() *cobra.Command {
	o := &pageOptions{}
	cmd := &cobra.Command{
		Use: "page", GroupID: cli.GroupMachine, Short: "Serve the admin page on loopback, with the records that your user may read", Args: cli.NoArgs,
		Long: `Serve the admin page on 127.0.0.1, until Ctrl-C.

With --bootstrap-servers or --command-config, the page shows topics and their records. The command reads them as a
Kafka client, so the ACLs of your user apply. That works on any machine.

Nodes, groups and settings come from the ` + admin.SocketName + ` of a broker on this machine, also if it is secured
(--secure). For those the command must run as the broker's user or as root.

The page is read-only. The address that is printed contains a secret, which keeps out other users of this machine.`,
		Example: `  millrace page -b 127.0.0.1:9092 --schema-registry http://localhost:8081
  millrace page -b kafka1:9092 --command-config alice.properties
  sudo millrace page
  ssh -t -L 9640:127.0.0.1:9640 HOST sudo millrace page`,
		RunE: func(cmd *cobra.Command, _ []string) error { return o.run(cmd) },
	}
	o.Register(cmd)
	flags := pflag.NewFlagSet("page", pflag.ContinueOnError)
	flags.Var((*connect.JoinedPaths)(&o.dataDir), "data-dir", "data directory of a broker on this machine (default: the usual directories)")
	flags.AddFlagSet(o.registry.Flags())
	cmd.Flags().AddFlagSet(cli.WithEnvironment(flags))
	cmd.Flags().Uint16Var(&o.port, "port", defaultPagePort, "port on 127.0.0.1; 0 chooses a free one")
	return cmd
}

// run serves the page from the socket, from a client, or from both if they belong to one cluster. What the command line names must
// work. A client that only variables name never takes the place of a socket.
func (o *pageOptions) run(cmd *cobra.Command) error {
	ctx := cmd.Context()
	registry, err := o.registry.Open(server.Variables)
	if err != nil {
		return err
	}
	if notice := registry.Notice(o.ConfigFile); notice != "" {
		cli.Notef(cmd.ErrOrStderr(), "%s", notice)
	}
	wantsClient, needsClient := o.Set.Changed("bootstrap-servers") || o.Set.Changed("command-config"), connect.Typed(o.Set, "bootstrap-servers", "command-config")
	needsSocket := !wantsClient || connect.Typed(cmd.Flags(), "data-dir")
	dir, err := connect.FindBroker(ctx, o.dataDir)
	switch {
	case err == nil && !wantsClient:
		if registry != nil {
			cli.Notef(cmd.ErrOrStderr(), "the schema registry is not used, because the page shows records only with --bootstrap-servers or --command-config")
		}
		return servePage(cmd, admin.PageSources{Dir: dir}, o.port)
	case err == nil:
	case !needsSocket:
		dir = ""
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("%s: only the broker's user and root may use it; run this command with sudo, or %s", filepath.Join(dir, admin.SocketName), pageAsClient)
	default:
		return fmt.Errorf("%w; or %s", err, pageAsClient)
	}
	client, err := o.Connect(ctx, records.ClientOptions()...)
	if err == nil {
		defer client.Close()
		if dir != "" && !o.sameCluster(ctx, client, dir) {
			if needsClient && !needsSocket {
				dir = ""
			} else {
				err = cli.Usagef("the broker in %s and the one at %s are not of one cluster", dir, o.Bootstrap[0])
			}
		}
	}
	switch {
	case err == nil:
		return servePage(cmd, admin.PageSources{Dir: dir, Records: records.NewReader(client, registry), Brokers: strings.Join(o.Bootstrap, ", ")}, o.port)
	case needsClient || dir == "":
		return err
	default:
		cli.Notef(cmd.ErrOrStderr(), "the page shows no records: %v", err)
		return servePage(cmd, admin.PageSources{Dir: dir}, o.port)
	}
}

const pageAsClient = "see only topics and records with --bootstrap-servers or --command-config"

// sameCluster reports whether a client and the broker of a data directory are known to belong to one cluster.
func (o *pageOptions) sameCluster(ctx context.Context, client *kgo.Client, dir string) bool {
	ctx, cancel := o.Within(ctx)
	defer cancel()
	socket := admin.NewClient(dir)
	defer socket.Close()
	id := connect.ClusterID(ctx, socket)
	return id != "" && id == connect.ClusterID(ctx, client)
}

// servePage prints the page's address, and serves until the command's context ends.
func servePage(cmd *cobra.Command, from admin.PageSources, port uint16) error {
	l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port))
	if errors.Is(err, syscall.EADDRINUSE) {
		return fmt.Errorf("port %d is in use; --port chooses another", port)
	}
	if err != nil {
		return err
	}
	proxy, root := admin.PageProxy(from)
	defer context.AfterFunc(cmd.Context(), func() { _ = proxy.Close() })() // open requests only read
	if from.Dir == "" {
		fmt.Fprintf(cmd.ErrOrStderr(), "The topics and records of %s are at this address until you press Ctrl-C:\n", from.Brokers)
	} else {
		fmt.Fprintf(cmd.ErrOrStderr(), "The page of the broker in %s is at this address until you press Ctrl-C:\n", from.Dir)
	}
	fmt.Fprintf(cmd.OutOrStdout(), "http://%s%s\n", l.Addr(), root)
	if err := proxy.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}
