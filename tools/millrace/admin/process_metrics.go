package admin

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/VictoriaMetrics/metrics"
)

// writeProcessMetrics writes the metrics that the process has before its broker has started.
func writeProcessMetrics(w io.Writer, ready int, uptime time.Duration) {
	gauge := func(name, help, value string) {
		fmt.Fprintf(w, "# HELP %s %s\n# TYPE %[1]s gauge\n%[1]s %[3]s\n", name, help, value)
	}
	gauge("millrace_ready", "1 while /readyz returns 200.", fmt.Sprint(ready))
	gauge("millrace_uptime_seconds", "Time since the process started.", fmt.Sprintf("%.3f", uptime.Seconds()))

	var page strings.Builder
	metrics.WriteProcessMetrics(&page)
	described := map[string]bool{}
	for line := range strings.Lines(page.String()) { // the library writes no help texts
		if name := line[:max(strings.IndexAny(line, "{ "), 0)]; !described[name] {
			described[name] = true
			fmt.Fprintf(w, "# HELP %s A figure of Go's runtime or of the process; see github.com/VictoriaMetrics/metrics.\n", name)
		}
		fmt.Fprint(w, line)
	}
}
