package main

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"millrace/broker/config"
	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/server"
)

// newRootCommand builds the tree of commands. The server's flags belong to the root and to standalone
// alike (they are the same variables), so they may stand before or after the subcommand.
func newRootCommand() *cobra.Command {
	servers := server.NewCommands(server.Users{Exist: usersExist, SetPassword: setPassword})
	root := &cobra.Command{
		Use:   "millrace",
		Short: "A durable broker for Linux that speaks Kafka's protocol",
		Long: `Millrace is a durable broker for Linux that speaks Kafka's protocol.

Without a subcommand it starts a standalone broker: data in ./data, Kafka clients on
127.0.0.1:9092, metrics and health on http://127.0.0.1:9644.

The shell can complete commands, topics and groups: source <(millrace completion bash).`,
		Version:          versionLine(),
		Args:             rootArgs,
		TraverseChildren: true,
		SilenceErrors:    true,
		SilenceUsage:     true,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return servers.RunStandalone(cmd)
		},
	}
	root.SetCompletionCommandGroupID(groupMachine)
	root.SuggestionsMinimumDistance = 2
	root.SetVersionTemplate("{{.Version}}\n")
	root.SetFlagErrorFunc(flagError)
	root.Flags().SortFlags = false
	root.Flags().AddFlagSet(servers.Flags())
	root.Flags().Bool("version", false, "print the version")

	root.AddGroup(
		&cobra.Group{ID: groupServer, Title: "Server:"},
		&cobra.Group{ID: groupClient, Title: "Clients (any Kafka-compatible broker):"},
		&cobra.Group{ID: groupCluster, Title: "Cluster (over a node's admin address):"},
		&cobra.Group{ID: groupSecurity, Title: "Users, ACLs and quotas (over a broker's socket, or as a client):"},
		&cobra.Group{ID: groupMigration, Title: "Migration (over a broker's socket, or as a client):"},
		&cobra.Group{ID: groupMachine, Title: "This machine and its data:"},
	)
	root.AddCommand(
		servers.Standalone(groupServer), servers.RaftCluster(groupServer),
		newBenchCommand(), newProducersCommand(), newTopicCommand(), newGroupCommand(), newTxnCommand(), newConfigCommand(), newProduceCommand(), newConsumeCommand(),
		newClusterCommand(), newTierCommand(),
		newUserCommand(), newACLCommand(), newQuotaCommand(),
		newMirrorCommand(),
		newCertCommand(),
		servers.Doctor(groupMachine), newLogCommand(), newDiskCommand(), newPageCommand(),
		newVersionCommand(),
	)
	explainRights(root)
	addCompletions(root)
	simplifyHelp(root)
	// Kafka's own tools write it without the s.
	root.SetGlobalNormalizationFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		if name == "bootstrap-server" {
			name = "bootstrap-servers"
		}
		return pflag.NormalizedName(name)
	})
	// The environment fills what the command line left open, for whichever command runs.
	root.PersistentPreRunE = func(cmd *cobra.Command, _ []string) error {
		escapeOutput(cmd)
		if err := refuseStrayFlags(root, cmd); err != nil {
			return err
		}
		preferTypedFlags(cmd.Flags())
		if err := server.FollowImageConfig(cmd.Flags()); err != nil {
			return err
		}
		if err := cli.SetFromEnvironment(cmd); err != nil {
			return err
		}
		if err := cmd.ValidateRequiredFlags(); err != nil {
			return cli.Usage(err)
		}
		return nil
	}
	return root
}

// refuseStrayFlags names a flag of the server that stands before a command with flags of its own. It would say nothing there: "millrace
// --data-dir /srv log repair" would repair ./data.
func refuseStrayFlags(root, cmd *cobra.Command) (err error) {
	root.Flags().Visit(func(f *pflag.Flag) {
		if err == nil && cmd.Flags().Lookup(f.Name) != f {
			err = usagef("--%s before a command is for the server; the flags of %q go after the command", f.Name, cmd.CommandPath())
		}
	})
	return err
}

const (
	groupServer    = "server"
	groupClient    = "client"
	groupCluster   = "cluster"
	groupSecurity  = "security"
	groupMigration = "migration"
	groupMachine   = "machine"
)

// flagError turns a mistake in the flags into a usage error. For an unknown flag it names the nearest known one.
func flagError(cmd *cobra.Command, err error) error {
	if name, unknown := strings.CutPrefix(err.Error(), "unknown flag: --"); unknown {
		var names []string
		cmd.Flags().VisitAll(func(f *pflag.Flag) { names = append(names, f.Name) })
		if near := config.Nearest(name, names); near != "" {
			return usagef("%w; did you mean --%s?", err, near)
		}
	}
	if flag, _, isList := strings.Cut(err.Error(), ": strconv.ParseInt"); isList { // pflag words this only for single numbers
		return usagef("%s: must be integers separated by commas", flag)
	}
	return cli.Usage(err)
}

// rootArgs turns an unknown subcommand into a usage error that names the nearest known one.
func rootArgs(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	if cli.IsConfigFile(args[0]) {
		return usagef("unknown command %q; a configuration file is --config %s", args[0], args[0])
	}
	if near := cmd.SuggestionsFor(args[0]); len(near) > 0 {
		return usagef("unknown command %q; did you mean %q?", args[0], near[0])
	}
	return usagef("unknown command %q", args[0])
}
