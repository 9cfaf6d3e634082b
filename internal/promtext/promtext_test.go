package promtext

import (
	"strings"
	"testing"
)

func TestTheNameDecidesTheTypeAndLabelsStayOnTheirLine(t *testing.T) {
	var b strings.Builder
	Metric(&b, "reads_total", 7, "Reads.")
	Declare(&b, "total_bytes", "Bytes.")
	Sample(&b, int64(-1), `millrace_total_bytes{dir="`, Escape("a\\\"\nb"), `"}`)
	const want = `# HELP millrace_reads_total Reads.
# TYPE millrace_reads_total counter
millrace_reads_total 7
# HELP millrace_total_bytes Bytes.
# TYPE millrace_total_bytes gauge
millrace_total_bytes{dir="a\\\"\nb"} -1
`
	if b.String() != want {
		t.Error(b.String())
	}
}
