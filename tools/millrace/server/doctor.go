package server

import (
	"maps"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"millrace/broker/security/auth"
	"millrace/broker/security/auth/kerberos"
	"millrace/engine/disk"
	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/doctor"
)

// Doctor returns the command doctor, in a group of the help.
func (s *Commands) Doctor(group string) *cobra.Command {
	var asJSON bool
	var unitName string
	measure := cli.Seconds(time.Second)
	cmd := &cobra.Command{
		Use: "doctor", GroupID: group, Short: "Check this machine for a broker, and recommend changes", Args: cli.NoArgs,
		Long: `Check this machine for a broker, and recommend changes: kernel, io_uring, CPU, memory, limits, file system, disk,
flush latency, addresses, authentication, certificates and keytabs. The command takes the server's flags and checks the
directories and addresses that the server would use. With the flags of raft-cluster it also checks the cluster port
and the peers. With --service it takes the variables of a systemd unit, writes as the unit's user, and checks that the
unit may use the directories; --config /etc/millrace/server.properties implies --service millrace. It exits with 1 if a check fails.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			unit, err := adoptService(cmd, s.options, unitName)
			if err != nil {
				return err
			}
			p, err := s.cluster.planIfSaid(s.options)
			if err != nil {
				return err
			}
			mode, err := disk.ParseMode(p.config.IO())
			if err != nil {
				return err
			}
			addresses := p.listen
			if a := p.config.AdminAddress(); a != "" {
				addresses = append(addresses, a)
			}
			var peers []string
			if p.cluster != nil {
				addresses = append(addresses, p.cluster.RaftAddr)
				for _, peer := range p.cluster.Peers {
					peers = append(peers, peer.Addr)
				}
			}
			certificates := maps.Clone(p.certificates)
			if p.cluster != nil && p.cluster.TLS != nil {
				e := p.cluster.TLS.Expiry()
				certificates["the cluster port"], certificates["the cluster port's CA"] = e.Node, e.CA
			}
			open := p.openAddresses()
			if p.cluster.Open() {
				open = append(open, "cluster port "+p.cluster.RaftAddr)
			}
			findings := doctor.Examine(cmd.Context(), doctor.Options{
				DataDir: p.config.DataDir(), WALDir: walDir(p.config), Addresses: addresses, Certificates: certificates, Peers: peers,
				Budgets: p.sizes.RingBytes*int64(p.sizes.Shards) + p.sizes.NetworkMemoryBytes, Measure: time.Duration(measure),
				Open: open, MoreDirs: p.config.DataDirs()[1:], Keytabs: p.keytabs(), Service: unit, IO: mode, Warnings: p.warnings, Files: p.secretFiles(),
			})
			if asJSON {
				err = cli.WriteJSON(cmd.OutOrStdout(), findings)
			} else {
				err = doctor.Write(cmd.OutOrStdout(), findings)
			}
			if err == nil && doctor.Worst(findings) == doctor.Bad {
				return cli.ErrReported
			}
			return err
		},
	}
	cmd.Flags().SortFlags = false
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	cmd.Flags().StringVar(&unitName, "service", "", "check what this systemd `unit` would do, such as millrace or millrace@1")
	cmd.Flags().Var(&measure, "measure", "how long each measurement takes (0: none)")
	cmd.Flags().AddFlagSet(s.serverFlags)
	cmd.Flags().AddFlagSet(s.clusterFlags)
	return cmd
}

// secretFiles lists the files that are often copied with root as their only reader.
func (p *plan) secretFiles() []string {
	keystore, _ := p.config.Static(keystoreFile)
	cert, key, ca := p.config.ClusterTLSFiles()
	files := slices.Compact([]string{keystore, cert, key, ca, p.config.ClusterSecretFile(), p.tokenFile})
	return slices.DeleteFunc(files, func(file string) bool { return file == "" })
}

// keytabs reads the keys of the listeners with GSSAPI, as a start would.
func (p *plan) keytabs() (all []doctor.Keytab) {
	for _, l := range p.advertised {
		scope := p.config.ForListener(l.Name)
		if !l.Protocol.SASL() || !slices.Contains(scope.List("sasl.enabled.mechanisms"), auth.GSSAPI) ||
			slices.ContainsFunc(all, func(k doctor.Keytab) bool { return k.Listener == l.Name }) {
			continue
		}
		k := doctor.Keytab{Listener: l.Name, Host: l.Host}
		settings, err := scope.ForMechanism(auth.GSSAPI).Kerberos()
		if k.Err = err; err == nil {
			k.Summary, k.Err = kerberos.Inspect(settings)
		}
		all = append(all, k)
	}
	return all
}
