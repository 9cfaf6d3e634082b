package setup

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"millrace/internal/textfile"
	"millrace/tools/millrace/authority"
	"millrace/tools/monitoring"
)

const (
	// CertDir is where the packaged services look for certificates.
	CertDir = "/etc/millrace/certs"
	// PrometheusArchive is the name of the archive for Prometheus.
	PrometheusArchive = "prometheus.tar"
	// Voters is the number of nodes that form the cluster. Further ones join it.
	Voters = 3

	tokenName   = "metrics-token"
	hostsName   = "hosts" // has the hosts of the last run, one on each line
	clusterPort = "9192"
	adminPort   = "9644"
)

// NodeArchive returns the name of a node's archive.
func NodeArchive(id int) string { return fmt.Sprintf("node-%d.tar", id) }

// CheckHosts returns an error unless the names can be those of a cluster's servers.
func CheckHosts(hosts []string) error {
	if len(hosts) < Voters {
		return fmt.Errorf("a cluster needs the names of %d servers or more; for one broker, use millrace cert create", Voters)
	}
	for i, host := range hosts {
		if err := authority.CheckHost(host); err != nil {
			return err
		}
		if ip := net.ParseIP(host); host == "localhost" || host[0] == '*' || ip.IsLoopback() || ip.IsUnspecified() {
			return fmt.Errorf("%s is not the name under which other machines reach one server", host)
		}
		if slices.ContainsFunc(hosts[:i], func(other string) bool { return strings.EqualFold(other, host) }) {
			return fmt.Errorf("%s is named twice", host)
		}
	}
	return nil
}

// Write writes the files for hosts that CheckHosts accepts. The first host is node 1.
func Write(dir string, hosts []string, now time.Time, lifetime time.Duration) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	token, err := keepToken(filepath.Join(dir, tokenName))
	if err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(dir, hostsName), []byte(strings.Join(hosts, "\n")+"\n"), 0o600); err != nil {
		return err
	}
	certs := filepath.Join(dir, "certs")
	for i, host := range hosts {
		client, cluster, err := authority.New(certs, now, lifetime).Node([]string{host})
		if err != nil {
			return err
		}
		members := []member{{fmt.Sprintf("node-%d.env", i+1), variables(hosts, i+1)}, {tokenName, token}}
		for _, name := range []string{client, cluster, authority.CAFile, authority.ClusterCAFile} {
			text, err := os.ReadFile(filepath.Join(certs, name))
			if err != nil {
				return err
			}
			members = append(members, member{"certs/" + name, string(text)})
		}
		if err := writeArchive(filepath.Join(dir, NodeArchive(i+1)), "millrace", now, members...); err != nil {
			return err
		}
	}
	return writeArchive(filepath.Join(dir, PrometheusArchive), "prometheus", now,
		member{"prometheus.yml", scrapeConfig(hosts)}, member{"millrace-alerts.yaml", monitoring.Alerts}, member{"millrace-token", token})
}

// keepToken returns the token of a file, which it creates if necessary.
func keepToken(file string) (string, error) {
	text, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		text = []byte(rand.Text())
		err = os.WriteFile(file, text, 0o600)
	}
	return strings.TrimSpace(textfile.Decode(text)), err
}

// variables returns the environment file of a node. MILLRACE_BOOTSTRAP can stay in it: the unit sets MILLRACE_GUARD_DIR, so a node
// that has served does not start again with an empty directory.
func variables(hosts []string, id int) string {
	var peers []string
	for i, host := range hosts[:Voters] {
		peers = append(peers, fmt.Sprintf("%d@%s", i+1, net.JoinHostPort(host, clusterPort)))
	}
	start := "BOOTSTRAP"
	if id > Voters {
		start = "JOIN"
	}
	return fmt.Sprintf(`# The variables of the service millrace@%d. millrace raft-cluster --help explains them.
MILLRACE_SECURE=true
MILLRACE_CONFIG=/etc/millrace/server.properties
MILLRACE_BIND_ADDR=0.0.0.0
MILLRACE_ADVERTISED_ADDR=%s
MILLRACE_RAFT_ADDR=0.0.0.0:%s
MILLRACE_PEERS=%s
MILLRACE_%s=true
MILLRACE_ADMIN_ADDR=0.0.0.0:%s
MILLRACE_METRICS_TOKEN_FILE=/etc/millrace/%s
`, id, hosts[id-1], clusterPort, strings.Join(peers, ","), start, adminPort, tokenName)
}

// scrapeConfig returns the configuration of a Prometheus that watches only this cluster.
func scrapeConfig(hosts []string) string {
	var targets []string
	for _, host := range hosts {
		targets = append(targets, strconv.Quote(net.JoinHostPort(host, adminPort)))
	}
	return fmt.Sprintf(`global: {scrape_interval: 15s, evaluation_interval: 15s}
alerting:
  alertmanagers:
    - static_configs: [{targets: ["localhost:9093"]}]
rule_files: [millrace-alerts.yaml]
scrape_configs:
  - job_name: millrace
    authorization: {credentials_file: millrace-token}
    static_configs:
      - targets: [%s]
      - targets: [%[1]s]
        labels: {__metrics_path__: /metrics/partitions, page: partitions}
`, strings.Join(targets, ", "))
}
