package main

import (
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"millrace/tools/testkit/process"
)

// unflushedSettings make a broker of system D1. The largest value of the setting would not: it is Kafka's default, and counts as not set.
const unflushedSettings = "log.flush.interval.messages=1000000000\n"

// prepareMillrace writes the configuration and sets the command of each node.
func (s *suite) prepareMillrace(srv *server, w *workload) error {
	srv.wal = w.walBytes()
	settings := ""
	program := s.broker()
	switch single(srv.system) {
	case sysOther:
		program = s.opts.other
	case sysD1:
		settings = unflushedSettings
	case sysD2Log:
		settings = "millrace.wal.keep.batch.bytes=-1\n"
	}
	if s.opts.kafka != "" { // as in kafkaProperties
		settings += "group.initial.rebalance.delay.ms=0\nlog.retention.check.interval.ms=1000\n"
	}
	if s.opts.unpinned {
		settings += "millrace.loop.cpu=any\n"
	}
	if w.tls {
		keystore, _, err := srv.secure()
		if err != nil {
			return err
		}
		settings += "listeners=SSL://127.0.0.1:9092\nssl.keystore.location=" + keystore + "\n"
	}
	admins, err := s.addresses(2 * len(srv.nodes))
	if err != nil {
		return err
	}
	rafts := admins[len(srv.nodes):]
	for i, n := range srv.nodes {
		n.Admin = admins[i]
		config := filepath.Join(n.dir, "server.properties")
		if err := os.WriteFile(config, []byte(settings), 0o600); err != nil {
			return err
		}
		_, port, err := net.SplitHostPort(n.Kafka)
		if err != nil {
			return err
		}
		n.Command = []string{program, "standalone"}
		if srv.cluster() {
			n.Command = slices.Concat([]string{program}, process.BootstrapArgs(i+1, rafts), []string{"--node-id", strconv.Itoa(i + 1)})
		}
		n.addArgs("--config", config, "--data-dir", filepath.Join(n.dir, "data"), "--kafka-port", port,
			"--admin-addr", n.Admin, "--log-level", "warn", "--wal-bytes", strconv.FormatInt(srv.wal, 10))
		if ring := w.ringBytes(); ring > 0 {
			n.addArgs("--ring-bytes", strconv.FormatInt(ring, 10))
		}
	}
	if strings.HasSuffix(srv.system, peerTLSSuffix) {
		return srv.securePeers()
	}
	return nil
}
