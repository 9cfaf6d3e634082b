package server

import (
	"fmt"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"millrace/tools/millrace/cli"
)

func TestCertificateWithoutClientUsageIsRefusedOnlyWhereItCannotWork(t *testing.T) {
	const pem = "testdata/server-only.pem" // a key and its self-signed certificate, which has serverAuth alone
	for args, refused := range map[string]bool{
		"--peers 2@localhost:9193":                        true,
		"--peers 2@localhost:9193 --cluster-tls-optional": false,
		"--peers 1@127.0.0.1:9192":                        false,
		"":                                                false,
	} {
		o, c, cmd := newServerOptions(), newClusterOptions(), &cobra.Command{}
		cmd.Flags().AddFlagSet(o.flagSet())
		cmd.Flags().AddFlagSet(c.flagSet())
		if err := cmd.ParseFlags(append(strings.Fields(args), "--node-id", "1", "--cluster-tls-cert", pem, "--cluster-tls-key", pem, "--cluster-tls-ca", pem)); err != nil {
			t.Fatal(err)
		}
		p, err := c.plan(o)
		said := fmt.Sprint(err)
		if err == nil {
			said = fmt.Sprint(p.warnings)
		}
		if cli.IsUsage(err) != refused || !strings.Contains(said, "without clientAuth") {
			t.Errorf("%q: %v; it says %s", args, err, said)
		}
	}
}
