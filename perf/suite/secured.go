package main

import (
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"millrace/broker/security/certs"
	"millrace/tools/millrace/authority"
)

// securedSuffix is the suffix of rows with TLS. The row without the suffix is the same load without TLS.
const securedSuffix = "-tls"

// securedTimes is the target for the cost of a row with TLS, relative to the row without TLS plus the encryption of its
// bytes.
const securedTimes = 1.3

// secured returns copies of some rows, with TLS.
func secured(rows []*workload) (out []*workload) {
	for _, w := range rows {
		if !slices.Contains([]string{"W1", "W2", "W3-64K", "W5-1", "W6-1"}, w.id) {
			continue
		}
		s := *w
		s.id, s.title, s.tls = w.id+securedSuffix, "as "+w.id+", over TLS", true
		s.systems, s.quick, s.main = []string{sysD2}, false, false
		out = append(out, &s)
	}
	return out
}

// access has what clients need to connect with TLS. The zero value is for plain text.
type access struct {
	args   []string           // arguments for commands of millrace
	config func() *tls.Config // configuration for other clients
}

// secure creates a certificate. It returns the file with the certificate and its key, and the file with the CA for
// clients.
func (srv *server) secure() (keystore, trusted string, err error) {
	dir := filepath.Join(srv.dir, "certs")
	broker, _, err := authority.New(dir, time.Now(), 24*time.Hour).Node([]string{"localhost"})
	if err != nil {
		return "", "", err
	}
	trusted = filepath.Join(dir, authority.CAFile)
	client := filepath.Join(srv.dir, "client.properties")
	if err := os.WriteFile(client, []byte("security.protocol=SSL\nssl.truststore.location="+trusted+"\n"), 0o600); err != nil {
		return "", "", err
	}
	store, err := certs.Open(certs.Options{Trust: certs.Source{Setting: "ssl.truststore.location", File: trusted}})
	if err != nil {
		return "", "", err
	}
	srv.access = access{args: []string{"--command-config", client}, config: func() *tls.Config { return store.Client("localhost") }}
	return filepath.Join(dir, broker), trusted, nil
}

// securePeers makes the nodes of Millrace use mutual TLS on their cluster ports.
func (srv *server) securePeers() error {
	dir := filepath.Join(srv.dir, "certs")
	_, name, err := authority.New(dir, time.Now(), 24*time.Hour).Node([]string{"127.0.0.1"})
	if err != nil {
		return err
	}
	file := filepath.Join(dir, name)
	for _, n := range srv.nodes {
		n.AddArgs("--cluster-tls-cert", file, "--cluster-tls-key", file, "--cluster-tls-ca", filepath.Join(dir, authority.ClusterCAFile))
	}
	return nil
}

// limitSecured computes the limit of a row with TLS from the processor time per GB of the row without TLS.
func (s *suite) limitSecured(r *result, all []*result) {
	plain, cipher := find(all, strings.TrimSuffix(r.Row, securedSuffix), r.System), s.limit("aes_gcm_16k_cpu")
	if plain == nil || plain.get("cpu_per_gb") == 0 || cipher == 0 || r.get("cpu_per_gb") == 0 {
		return
	}
	times := 1.0 // how often each byte is encrypted or decrypted
	if strings.HasPrefix(r.Row, "W5") {
		times = 2
	}
	limit := securedTimes * (plain.get("cpu_per_gb") + times*cipher)
	r.Limit = fmt.Sprintf("%.1f x plain+AES", securedTimes)
	r.set("limit", limit)
	r.set("ratio", limit/r.get("cpu_per_gb"))
}
