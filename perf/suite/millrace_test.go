package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"millrace/internal/testkit/must"
)

func TestOnlyTheSystemCachedHasWriteCaching(t *testing.T) {
	for system, want := range map[string]bool{sysCached: true, sysCachedx3: true, sysD2: false, sysD2x3: false} {
		srv := &server{system: system, dir: t.TempDir()}
		must.OK(t, new(suite).prepare(t.Context(), srv, defaultSizes))
		for _, n := range srv.nodes {
			settings := string(must.Get(os.ReadFile(filepath.Join(n.Dir, "server.properties"))))
			if strings.Contains(settings, "log.write.caching=true") != want {
				t.Errorf("node %d of %s has the settings %q", n.ID, system, settings)
			}
		}
	}
}
