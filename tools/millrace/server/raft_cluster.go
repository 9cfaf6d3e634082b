package server

import (
	"github.com/spf13/cobra"

	"millrace/tools/millrace/cli"
)

// RaftCluster returns the command raft-cluster, in a group of the help.
func (s *Commands) RaftCluster(group string) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "raft-cluster",
		GroupID: group,
		Short:   "Run a broker as a node of a cluster",
		Args:    cli.ServerArgs,
		Long: `Run a broker as a node of a cluster. The nodes replicate metadata with Raft, and each partition from its leader to
its followers. The command also takes the server's flags, before or after its name.

The first nodes (one, three or five) are all started with --bootstrap and with each other as --peers, in any order. They
form the cluster once all of them run. A later node is started with --join and some members as --peers, then millrace cluster add
gives it a vote. Once a data directory belongs to a cluster, --bootstrap and --join are ignored.

By default the data is in ./data/node-ID and the admin address is 127.0.0.1, port 9643 + ID.`,
		Example: `  millrace --node-id 1 --kafka-port 9092 raft-cluster --raft-addr 127.0.0.1:9192 --peers "2@localhost:9193,3@localhost:9194" --bootstrap
  millrace --node-id 2 --kafka-port 9093 raft-cluster --raft-addr 127.0.0.1:9193 --peers "1@localhost:9192,3@localhost:9194" --bootstrap
  millrace --node-id 3 --kafka-port 9094 raft-cluster --raft-addr 127.0.0.1:9194 --peers "1@localhost:9192,2@localhost:9193" --bootstrap
  millrace --node-id 4 --kafka-port 9095 raft-cluster --raft-addr 127.0.0.1:9195 --peers "1@localhost:9192" --join`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			p, err := s.cluster.plan(s.options)
			if err != nil {
				return err
			}
			return s.run(cmd, p)
		},
	}
	cmd.Flags().SortFlags = false
	cmd.Flags().AddFlagSet(s.clusterFlags)
	cmd.Flags().AddFlagSet(s.serverFlags)
	return cmd
}
