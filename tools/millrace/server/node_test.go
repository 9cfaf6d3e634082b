package server

import (
	"log/slog"
	"strings"
	"testing"

	"millrace/tools/testkit/must"
)

func TestNoCacheWhereALimitMayBeHidden(t *testing.T) {
	p := must.Get(planOf(t))
	p.machine.MemoryBytes = 1 << 40
	for _, hidden := range []bool{false, true} {
		var logged strings.Builder
		cache := p.cache(hidden, slog.New(slog.NewTextHandler(&logged, nil)))
		if (cache.Bytes == 0) != hidden || strings.Contains(logged.String(), "--ring-bytes") != hidden {
			t.Errorf("hidden: %t; the cache has %d bytes, and the log says %q", hidden, cache.Bytes, logged.String())
		}
	}
}
