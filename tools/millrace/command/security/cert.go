package security

import (
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"millrace/tools/millrace/authority"
	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/server"
	"millrace/tools/millrace/setup"
	"millrace/tools/millrace/units"
)

// certificateDays is the default validity.
const certificateDays = 825

// NewCertCommand returns the command millrace cert.
func NewCertCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "cert", GroupID: cli.GroupMachine, Short: "Create certificates for brokers and clients", RunE: cli.NeedSubcommand}
	cmd.AddCommand(newCertCreate())
	return cmd
}

func newCertCreate() *cobra.Command {
	var dir string
	var hosts, clients []string
	validity := cli.Days(certificateDays)
	cmd := &cobra.Command{
		Use: "create --host NAME", Short: "Create the certificate of a broker or a client, and the CA that signs it", Args: cli.NoArgs,
		Long: `Create the certificate of a broker for the host names that clients connect to. The first run also creates the CA. Run the command
in the same directory for every other node, so that all have the same CA. For a host that has a certificate the command renews it, and a
running broker reloads the file.

Brokers with --secure read these files. Clients need ca.pem, which is public. The *.key files are the private keys of the CAs. No
broker needs them, so keep them elsewhere: anyone who has cluster-ca.key can add a node to the cluster.`,
		Example: `  millrace cert create --host kafka1.example.com
  millrace cert create --host kafka2.example.com --host 10.0.0.2
  millrace cert create --client billing`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if len(hosts)+len(clients) == 0 {
				return cli.Usagef("--host NAME is missing: the name under which clients reach the broker")
			}
			for _, h := range hosts {
				if err := authority.CheckHost(h); err != nil {
					return cli.Usagef("--host: %w", err)
				}
			}
			if validity < 1 {
				return cli.Usagef("--days %d: write 1 or more", validity)
			}
			now, lifetime := time.Now(), time.Duration(validity)*units.Day
			if err := server.CheckNewPath("--certs", dir); err != nil {
				return err
			}
			notes, err := authority.CheckForJava(dir, hosts)
			if err != nil {
				return cli.Usagef("--host: %w", err)
			}
			for _, note := range notes {
				fmt.Fprintln(cmd.ErrOrStderr(), "note:", note)
			}
			a, out := authority.New(dir, now, lifetime), cmd.OutOrStdout()
			until := now.Add(lifetime).Format(time.DateOnly)
			if len(hosts) > 0 {
				file, cluster, err := a.Node(hosts)
				if err != nil {
					return err
				}
				fmt.Fprintf(out, "%s  certificate and key of %s, until %s\n", filepath.Join(dir, file), strings.Join(hosts, ", "), until)
				explainNode(out, dir, file, cluster)
			}
			for _, name := range clients {
				file, err := a.Client(name)
				if err != nil {
					return err
				}
				fmt.Fprintf(out, "%s  certificate and key of the client %s, until %s: ssl.keystore.type=PEM, ssl.keystore.location\n", filepath.Join(dir, file), name, until)
			}
			return nil
		},
	}
	cmd.Flags().StringSliceVar(&hosts, "host", nil, "name or address of the broker; may be repeated, the first one names the file. localhost is always included")
	cmd.Flags().StringSliceVar(&clients, "client", nil, "name of a client that authenticates with a certificate; may be repeated")
	cmd.Flags().StringVar(&dir, "certs", server.DefaultCertDir, "directory of the files")
	cmd.Flags().Var(&validity, "days", "validity period of the certificate")
	return cmd
}

// explainNode says which file goes where.
func explainNode(w io.Writer, dir, file, cluster string) {
	ca := filepath.Join(dir, authority.CAFile)
	fmt.Fprintf(w, `%s  for clients, and no secret:
    Java, Kafka 2.7 or newer  ssl.truststore.type=PEM  ssl.truststore.location=%s
    librdkafka                ssl.ca.location=%s
    older Java                keytool -importcert -noprompt -alias millrace -file %s -keystore truststore.jks -storepass changeit
If the broker runs on another machine, it needs there, in the directory of its --certs: %s
A packaged service reads %s, and must own the files: chown -R millrace: %[6]s
`, ca, authority.CAFile, authority.CAFile, authority.CAFile, strings.Join([]string{file, cluster, authority.CAFile, authority.ClusterCAFile}, " "), setup.CertDir)
}
