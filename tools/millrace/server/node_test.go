package server

import (
	"log/slog"
	"strings"
	"testing"

	"millrace/internal/testkit/must"
)

func TestNoCacheWhereALimitMayBeHidden(t *testing.T) {
	p := must.Get(planOf(t))
	p.machine.MemoryBytes = 1 << 40
	for _, hidden := range []bool{false, true} {
		var logged strings.Builder
		cache := p.cache(hidden, slog.New(slog.NewTextHandler(&logged, nil)))
		if (cache.Bytes == 0) != hidden || strings.Contains(logged.String(), "--cache-bytes") != hidden {
			t.Errorf("hidden: %t; the cache has %d bytes, and the log says %q", hidden, cache.Bytes, logged.String())
		}
	}
}

func TestACacheOfAGivenSizeIsKeptAnywhere(t *testing.T) {
	p := must.Get(planOf(t, "--ring-bytes", "64MiB", "--cache-bytes", "16MiB"))
	if cache := p.cache(true, slog.New(slog.DiscardHandler)); cache.Bytes != 16<<20 || !cache.Idle() {
		t.Errorf("the cache has %d bytes", cache.Bytes)
	}
}

func TestACacheThatDoesNotFitIsLogged(t *testing.T) {
	p := must.Get(planOf(t, "--cache-bytes", "16MiB"))
	p.sizes.RingBytes = 1 << 50
	var logged strings.Builder
	if p.cache(false, slog.New(slog.NewTextHandler(&logged, nil))); !strings.Contains(logged.String(), "cannot reach --cache-bytes") {
		t.Errorf("the log says %q", &logged)
	}
}
