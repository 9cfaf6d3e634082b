package selection

import (
	"fmt"
	"io"
	"testing"
	"time"

	"millrace/tools/millrace/cli"

	"github.com/twmb/franz-go/pkg/kadm"
)

func TestOffsetOfTheSizeOfATimeIsTaken(t *testing.T) {
	now := time.Now()
	target, err := ParseReset("--to", fmt.Sprint(now.Unix()), now)
	if err != nil {
		t.Fatal(err)
	}
	r := Ranges{Target: target, Ends: kadm.ListedOffsets{"a": {0: {Offset: now.Unix() + 5}}}}
	if at, err := r.Find("a", 0, 0), r.Check(io.Discard); at != now.Unix() || err != nil {
		t.Errorf("got %d, %v", at, err)
	}
}

func TestResetTargets(t *testing.T) {
	now := time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		to     string
		offset int64
		time   time.Time
		usage  bool
	}{
		{to: "start", offset: 10},
		{to: "end", offset: 100},
		{to: "55", offset: 55},
		{to: "+5", offset: 55},
		{to: "-5", offset: 45},
		{to: "15m", time: now.Add(-15 * time.Minute)},
		{to: "2026-01-31T11:00:00Z", time: now.Add(-time.Hour)},
		{to: "yesterday", usage: true},
	} {
		target, err := ParseReset("--to", c.to, now)
		switch {
		case c.usage:
			if !cli.IsUsage(err) {
				t.Errorf("%s: error %v", c.to, err)
			}
		case err != nil:
			t.Errorf("%s: %v", c.to, err)
		case !target.Time.Equal(c.time):
			t.Errorf("%s: time %v, want %v", c.to, target.Time, c.time)
		case c.time.IsZero() && target.Offset(10, 100, 50) != c.offset:
			t.Errorf("%s: offset %d, want %d", c.to, target.Offset(10, 100, 50), c.offset)
		}
	}
}
