package server

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"millrace/internal/testkit/must"
	"millrace/tools/millrace/cli"
)

func TestASecuredNodeNeedsAProtectedClusterPort(t *testing.T) {
	secretFile := filepath.Join(t.TempDir(), "secret")
	must.OK(t, os.WriteFile(secretFile, []byte("open sesame"), 0o600))
	certs := certificates(t, "localhost")
	own := filepath.Join(certs, "localhost.cluster.pem")
	secret := []string{"--cluster-secret-file", secretFile}
	tls := []string{"--cluster-tls-cert", own, "--cluster-tls-key", own, "--cluster-tls-ca", filepath.Join(certs, "cluster-ca.pem")}
	optional := append(slices.Clone(tls), "--cluster-tls-optional")
	const (
		sasl       = "listeners=SASL_PLAINTEXT://127.0.0.1:9092\nsasl.enabled.mechanisms=SCRAM-SHA-256\n"
		authorizer = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n"
		encrypted  = sasl + "security.inter.broker.protocol=SASL_SSL\n"
	)
	for _, c := range []struct {
		settings string
		flags    []string
		refusal  string
		warns    bool
	}{
		{"num.partitions=1", nil, "", false},
		{sasl, nil, "anyone could join on its cluster port", false},
		{authorizer, nil, "anyone could join on its cluster port", false},
		{sasl, secret, "", false},
		{sasl, tls, "", false},
		{sasl, optional, "", true},
		{encrypted, secret, "security.inter.broker.protocol=SASL_SSL (", false},
		{encrypted, tls, "", false},
	} {
		dir := filepath.Join(t.TempDir(), "data")
		p, err := clusterPlanOf(t, append([]string{"raft-cluster", "--node-id=1", "--data-dir", dir, "--config", file(t, c.settings)}, c.flags...)...)
		if c.refusal != "" {
			if !cli.IsUsage(err) || !strings.Contains(err.Error(), c.refusal) || !strings.Contains(err.Error(), "--cluster-tls-optional") {
				t.Errorf("%q with %v: %v", c.settings, c.flags, err)
			}
			if _, err := os.Stat(dir); err == nil {
				t.Errorf("%q: the refused node has created its directory", c.settings)
			}
		} else if err != nil || strings.Contains(strings.Join(p.warnings, "\n"), "remove --cluster-tls-optional") != c.warns {
			t.Errorf("%q with %v: %+v, %v", c.settings, c.flags, p, err)
		}
	}
}
