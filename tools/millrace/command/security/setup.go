package security

import (
	"fmt"
	"net"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/server"
	"millrace/tools/millrace/setup"
	"millrace/tools/millrace/units"
)

// NewSetupCommand returns the command millrace setup.
func NewSetupCommand() *cobra.Command {
	var dir string
	cmd := &cobra.Command{
		Use: "setup HOST HOST HOST...", GroupID: cli.GroupMachine, Short: "Write the files of a secured cluster and its Prometheus", Args: cli.AtLeast(1),
		Long: `Write an archive for each server of a secured cluster, with its certificates and the variables of its service, and one for
Prometheus. The first host becomes node 1. Clients and the other nodes must reach each server under the given name. The command
changes nothing outside its directory. docs/servers.md has all steps.

A second run with the same hosts in the same order renews the certificates, and keeps the CAs and the token. Hosts after the
third join the cluster without a vote. Keep the directory private: anyone who has it can add a node to the cluster.`,
		Example: "  millrace setup kafka1.example.com kafka2.example.com kafka3.example.com",
		RunE: func(cmd *cobra.Command, hosts []string) error {
			if err := setup.CheckHosts(hosts); err != nil {
				return cli.Usage(err)
			}
			if err := server.CheckNewPath("--dir", dir); err != nil {
				return err
			}
			notes, err := setup.Review(cmd.Context(), dir, hosts, net.DefaultResolver.LookupHost)
			if err != nil {
				return cli.Usage(err)
			}
			if err := setup.Write(dir, hosts, time.Now(), certificateDays*units.Day); err != nil {
				return err
			}
			for _, note := range notes {
				fmt.Fprintln(cmd.ErrOrStderr(), "note:", note)
			}
			t := cli.NewTable("ARCHIVE", "FOR", "UNPACK AS ROOT IN")
			for i, host := range hosts {
				t.Row(filepath.Join(dir, setup.NodeArchive(i+1)), host, filepath.Dir(setup.CertDir))
			}
			t.Row(filepath.Join(dir, setup.PrometheusArchive), "Prometheus", "/etc/prometheus")
			return t.Write(cmd.OutOrStdout(), false)
		},
	}
	cmd.Flags().StringVar(&dir, "dir", "./setup", "directory of the files")
	return cmd
}
