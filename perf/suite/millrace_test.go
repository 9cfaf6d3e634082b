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

func TestARunWithWriteCachingSaysSoAndIsNotPublished(t *testing.T) {
	d := must.Get(readComparison(filepath.Join("..", "..", resultFile)))
	for _, row := range d.Rows {
		if row.ID == "V-W1x3" {
			row.system(sysD2).System = sysCachedx3
			if rate := row.rate(row.ours()); rate == "" || !strings.Contains(d.tables(), "(V-W1x3), with write caching | "+rate) {
				t.Errorf("the tables lack the rate %q:\n%s", rate, d.tables())
			}
		}
	}
	if err := d.publish(t.TempDir()); err == nil || !strings.Contains(err.Error(), "write caching") {
		t.Errorf("publishing returned %v", err)
	}
}
