package main

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"millrace/internal/testkit/process"
)

// cachingSettings make a broker of the profile's system cached. As the default of all topics, they also cover those that a load generator creates.
const cachingSettings = "log.write.caching=true\n"

// prepareMillrace writes the configuration and sets the command of each node.
func (s *suite) prepareMillrace(srv *server, w *workload) error {
	srv.wal = w.walBytes()
	if s.disk == diskVolume {
		srv.wal = 0 // the broker's default for a small disk
	}
	settings := ""
	program := s.broker()
	switch single(srv.system) {
	case sysOther:
		program = s.opts.other
	case sysCached:
		settings = cachingSettings
	case sysD2Log:
		settings = "millrace.wal.keep.batch.bytes=-1\n"
	}
	if single(srv.system) != sysOther {
		for _, line := range s.opts.settings {
			settings += line + "\n"
		}
	}
	if s.opts.kafka != "" || s.opts.other != "" { // as in kafkaProperties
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
	advertised := rafts
	if w.setup == farLink {
		if advertised, err = placeApart(s, srv, rafts); err != nil {
			return err
		}
	}
	for i, n := range srv.nodes {
		n.Binary, n.Admin = program, admins[i]
		config := filepath.Join(n.Dir, "server.properties")
		if err := os.WriteFile(config, []byte(settings), 0o600); err != nil {
			return err
		}
		if srv.cluster() {
			n.Mode = process.BootstrapArgs(n.ID, slices.Concat(advertised[:i], rafts[i:i+1], advertised[i+1:]))
		}
		if w.setup == farLink {
			n.AddArgs("--raft-advertised-addr", advertised[i])
		}
		if w.setup == withThreads || w.setup == farWithThreads {
			n.AddArgs("--io", "pwrite")
		}
		n.AddArgs("--config", config, "--log-level", "warn", "--wal-bytes", strconv.FormatInt(srv.wal, 10))
		if ring := w.ringBytes(); ring > 0 {
			n.AddArgs("--ring-bytes", strconv.FormatInt(ring, 10))
		}
	}
	if strings.HasSuffix(srv.system, peerTLSSuffix) {
		return srv.securePeers()
	}
	return nil
}

// configure appends lines to the configuration file of a node.
func configure(n *process.Process, lines string) error {
	file := filepath.Join(n.Dir, "server.properties")
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	return os.WriteFile(file, append(text, lines...), 0o600)
}
