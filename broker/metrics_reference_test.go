package broker

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
)

// metricsDocument is docs/reference/metrics.md, made from what a broker serves.
func metricsDocument(t *testing.T) string {
	b, _ := startBroker(t, t.TempDir())
	c := client(t, b)
	produceN(t, c, "metrics", 0, 1)
	var all, partitions bytes.Buffer
	b.WriteMetrics(&all)
	b.WriteClientMetrics(&all, true)
	b.WritePartitionMetrics(context.Background(), &partitions)
	return `# Metrics

Made from the code by ` + "`make docs`" + `; do not edit. All names begin with ` + "`millrace_`" + `. Alert rules and a dashboard: [Operations](../operations.md#monitor).

## /metrics

The number of series does not grow with topics, partitions, groups or clients.

` + metricRows(t, all.String()) + `
## /metrics/partitions

Of the partitions that the broker leads, and the groups that it coordinates.

` + metricRows(t, partitions.String())
}

// metricRows makes a table of the heads in Prometheus' text form.
func metricRows(t *testing.T, text string) string {
	rows := "| Metric | Type | Meaning |\n|---|---|---|\n"
	help := map[string]string{}
	for line := range strings.Lines(text) {
		if rest, ok := strings.CutPrefix(line, "# HELP millrace_"); ok {
			name, text, _ := strings.Cut(strings.TrimSpace(rest), " ")
			help[name] = text
		}
		if rest, ok := strings.CutPrefix(line, "# TYPE millrace_"); ok {
			name, kind, _ := strings.Cut(strings.TrimSpace(rest), " ")
			if help[name] == "" {
				t.Errorf("metric %s has no explanation", name)
			}
			rows += fmt.Sprintf("| `%s` | %s | %s |\n", name, kind, help[name])
		}
	}
	return rows
}

// MILLRACE_UPDATE=1 writes the document again.
func TestMetricsAreDocumented(t *testing.T) {
	want := metricsDocument(t)
	const page = "../docs/reference/metrics.md"
	if os.Getenv("MILLRACE_UPDATE") != "" {
		if err := os.WriteFile(page, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	if string(got) != want {
		t.Errorf("%s is not what a broker serves: run `make docs` and commit it", page)
	}
}
