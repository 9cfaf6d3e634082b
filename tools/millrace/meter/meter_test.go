package meter

import (
	"strings"
	"testing"
	"time"
)

// onFakeClock returns a Meter for a terminal of some width, its output, and a function that lets time pass.
func onFakeClock(width int, delay time.Duration) (*Meter, *strings.Builder, func(time.Duration)) {
	out, now := new(strings.Builder), time.Unix(1e9, 0)
	m := &Meter{w: out, width: func() int { return width }, now: func() time.Time { return now }, begin: now.Add(delay)}
	return m, out, func(d time.Duration) { now = now.Add(d) }
}

func TestLogGetsALineEveryTenSeconds(t *testing.T) {
	m, out, pass := onFakeClock(0, time.Second)
	for i := range int64(26) {
		m.Update("copying", i<<20, 25<<20)
		pass(time.Second)
	}
	m.Close()
	want := `copying: 1.0 MiB of 25.0 MiB (4%), 1.0 MiB/s, 24s left
copying: 11.0 MiB of 25.0 MiB (44%), 1.0 MiB/s, 14s left
copying: 21.0 MiB of 25.0 MiB (84%), 1.0 MiB/s, 4s left
copying: 25.0 MiB of 25.0 MiB (100%), 984.6 KiB/s
`
	if out.String() != want {
		t.Errorf("got\n%s", out)
	}
}

func TestQuickOperationPrintsNothing(t *testing.T) {
	m, out, _ := onFakeClock(80, time.Second)
	m.Update("copying", 1, 2)
	if m.Close(); out.Len() > 0 {
		t.Errorf("got %q", out)
	}
}

func TestTerminalLineIsRewrittenAndFits(t *testing.T) {
	m, out, pass := onFakeClock(45, 0)
	m.Update("checking segments", 0, 300)
	pass(time.Second)
	m.Update("checking segments", 100, 300)
	m.Printf("a %s", "warning")
	m.Update("done", 0, 0)
	m.Close()
	if want := "\rchecking segments: 0 B of 300 B (0%)\x1b[K\rchec: 100 B of 300 B (33%), 100 B/s, 2s left\x1b[K\na warning\n\rdone\x1b[K\n"; out.String() != want {
		t.Errorf("got %q", out)
	}
}

func TestRateFollowsTheLastHalfMinute(t *testing.T) {
	m, out, pass := onFakeClock(0, 0)
	for _, remaining := range []int64{1000, 900, 1200, 1200, 1200, 1200} {
		m.UpdateRemaining("moving", remaining)
		pass(logInterval)
	}
	if got := out.String(); !strings.Contains(got, "100 B of 1000 B (10%), 10 B/s, 1m30s left\n") || !strings.HasSuffix(got, "100 B of 1.3 KiB (7%), 0 B/s\n") {
		t.Errorf("got\n%s", got)
	}
}
