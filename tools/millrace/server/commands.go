package server

import (
	"os"

	"millrace/tools/millrace/cli"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Commands creates the commands that take the server's flags. They share the flags' variables, so a flag may stand
// before or after the command's name.
type Commands struct {
	// Release is the version that a broker reports.
	Release string

	options                   *serverOptions
	cluster                   *clusterOptions
	users                     Users
	serverFlags, clusterFlags *pflag.FlagSet
	standaloneFlags           *pflag.FlagSet // serverFlags and --temporary
	temporary                 bool
}

// NewCommands returns the commands with default flags.
func NewCommands(users Users) *Commands {
	s := &Commands{options: newServerOptions(), cluster: newClusterOptions(), users: users}
	s.serverFlags, s.clusterFlags = s.options.flagSet(), s.cluster.flagSet()
	s.standaloneFlags = pflag.NewFlagSet("standalone", pflag.ContinueOnError)
	s.standaloneFlags.SortFlags = false
	s.standaloneFlags.AddFlagSet(s.serverFlags)
	s.standaloneFlags.BoolVar(&s.temporary, "temporary", false, temporaryUsage)
	return s
}

// Flags returns the flags of a standalone broker, for the root command.
func (s *Commands) Flags() *pflag.FlagSet { return s.standaloneFlags }

// run runs the broker of a plan until the command's context ends.
func (s *Commands) run(cmd *cobra.Command, p *plan) error {
	p.users, p.release, p.guard = s.users, s.Release, s.options.guard(p)
	return runServer(cmd.Context(), p, cli.UnknownVariables(cmd.Root(), os.Environ()))
}
