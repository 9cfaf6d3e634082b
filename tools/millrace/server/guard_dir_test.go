package server

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"millrace/internal/testkit/must"
)

func TestNoNewStartWhereABrokerHasServed(t *testing.T) {
	log, data := slog.New(slog.DiscardHandler), filepath.Join(t.TempDir(), "data")
	flags := []string{"--guard-dir", filepath.Join(t.TempDir(), "guard"), "--data-dir", data, "--kafka-port", "0", "--shards", "1", "--wal-bytes", "64MiB"}
	serve := func() {
		t.Helper()
		must.OK(t, must.Get(startNode(t.Context(), must.Get(planOf(t, flags...)), log)).Shutdown(t.Context()))
	}
	serve()
	serve()

	must.OK(t, os.Rename(data, data+".disk"))
	must.OK(t, os.Mkdir(data, 0o750))
	_, err := startNode(t.Context(), must.Get(planOf(t, flags...)), log)
	if err == nil || !strings.Contains(err.Error(), "mount its disk") || len(must.Get(os.ReadDir(data))) > 0 {
		t.Fatalf("a start on the mount point: %v", err)
	}
	for how, refused := range map[string]bool{"--bootstrap": true, "--join": false} {
		p := must.Get(clusterPlanOf(t, append(flags, "--node-id=1", "raft-cluster", "--raft-addr=127.0.0.1:1", "--peers=2@localhost:2", how)...))
		if err := p.checkGuard(); (err != nil) != refused {
			t.Errorf("%s: %v", how, err)
		}
	}

	_, note, _ := strings.Cut(err.Error(), "run: rm ")
	must.OK(t, os.Remove(note))
	serve()
}

func TestServicesGuardTheirDataDirectories(t *testing.T) {
	for _, unit := range []string{"millrace.service", "millrace@.service"} {
		text := string(must.Get(os.ReadFile("../../systemd/" + unit)))
		if !strings.Contains(text, "\nCacheDirectory=millrace\n") || !strings.Contains(text, "\nEnvironment=MILLRACE_GUARD_DIR=/var/cache/millrace\n") {
			t.Errorf("%s has no directory for --guard-dir", unit)
		}
	}
}
