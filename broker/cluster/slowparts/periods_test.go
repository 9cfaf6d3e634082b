package slowparts

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"millrace/broker/cluster/pace"
)

func TestOneLineSumsUpASlowPeriod(t *testing.T) {
	var log, metrics strings.Builder
	p, now := NewPeriods(3, slog.New(slog.NewTextHandler(&log, nil))), time.Date(2020, 1, 1, 12, 0, 0, 0, time.UTC)
	disk := func(node int32, millis float64) pace.Finding {
		return pace.Finding{Node: node, Part: pace.Disk, Leader: pace.NoNode, Millis: millis}
	}
	p.Note(now, []pace.Finding{disk(3, 30), disk(2, 500)}) // node 2 logs its own disk
	p.Note(now.Add(calmAfter/2), nil)
	p.Note(now.Add(calmAfter), []pace.Finding{disk(3, 150)})
	p.Note(now.Add(2*calmAfter-time.Second), nil)
	if p.WriteMetrics(&metrics); !strings.HasSuffix(metrics.String(), "gauge\nmillrace_slow_part{node=\"3\",part=\"disk\"} 1\n") {
		t.Errorf("during the period: %s", &metrics)
	}
	p.Note(now.Add(2*calmAfter), nil)
	lines := strings.Split(strings.TrimSpace(log.String()), "\n")
	const sum = `it was the disk of node 3" node=3 part=disk began=2020-01-01T11:59:55Z lasted=15s took_up_to=150ms`
	if len(lines) != 2 || !strings.Contains(lines[0], "the disk of node 3 is slow") || !strings.HasSuffix(lines[1], sum) {
		t.Errorf("the log has %q", lines)
	}
	if p.WriteMetrics(&metrics); !strings.HasSuffix(metrics.String(), "part=\"disk\"} 0\n") {
		t.Errorf("after the period: %s", &metrics)
	}
}
