package main

import (
	"strings"
	"testing"
	"time"

	"millrace/tools/millrace/cli"
)

func TestDurationsTakeBareNumbers(t *testing.T) {
	for text, want := range map[string]time.Duration{"30": 30 * time.Second, "30s": 30 * time.Second, "0.5": 500 * time.Millisecond, "1m30s": 90 * time.Second} {
		var s cli.Seconds
		if err := s.Set(text); err != nil || time.Duration(s) != want {
			t.Errorf("%s: %v, %v", text, time.Duration(s), err)
		}
	}
	var m cli.Milliseconds
	if err := m.Set("5"); err != nil || time.Duration(m) != 5*time.Millisecond {
		t.Errorf("5: %v, %v", time.Duration(m), err)
	}
	for _, text := range []string{"", "x", "-1", "NaN", "1e300"} {
		if new(cli.Seconds).Set(text) == nil || new(cli.Milliseconds).Set(text) == nil {
			t.Errorf("%q is taken for a duration", text)
		}
	}
}

func TestSizesTakeUnits(t *testing.T) {
	for text, want := range map[string]int64{"0": 0, "17": 17, "4KiB": 4096, "64m": 64 << 20, "1 GiB": 1 << 30, "2gb": 2 << 30} {
		var b cli.ByteSize
		if err := b.Set(text); err != nil || int64(b) != want {
			t.Errorf("%s: %d, %v", text, int64(b), err)
		}
		var again cli.ByteSize
		if err := again.Set(b.String()); err != nil || again != b {
			t.Errorf("%s prints as %s, which reads as %d", text, b.String(), again)
		}
	}
	for _, text := range []string{"", "x", "-1", "1TiBs", "9999999999GiB"} {
		if new(cli.ByteSize).Set(text) == nil {
			t.Errorf("%q is taken for a size", text)
		}
	}
}

func TestSettingsAndPositionsTakeUnits(t *testing.T) {
	s, first := timedShell(t)
	s.run("topic", "create", "b", "-r", "1", "--config", "retention.ms=7d", "--config", "retention.bytes=1GB")
	if got := s.run("config", "describe", "topic:b"); !strings.Contains(got, " 604800000 ") || !strings.Contains(got, " 1073741824 ") {
		t.Errorf("the topic has\n%s", got)
	}
	if _, _, err := s.try("", "topic", "create", "c", "--config", "retention.ms=1M"); err == nil || !strings.Contains(err.Error(), "retention.ms: \"1M\" is ambiguous") {
		t.Errorf("1M: %v", err)
	}
	// The protocol takes the millisecond before 1970 for the end of a partition.
	s.run("topic", "trim", "a", "--before", "1969-12-31T23:59:59.999Z")
	for from, want := range map[string]string{"1d": "0\n1\n2\n", "0001-01-01": "0\n1\n2\n", first.Add(time.Second).UTC().Format("2006-01-02 15:04:05 UTC"): "1\n2\n"} {
		if got := s.run("consume", "a", "-e", "--from", from); got != want {
			t.Errorf("--from %s printed %q", from, got)
		}
	}
}

func TestChangesOfSettingsSayWhatHappened(t *testing.T) {
	s := newShell(t)
	for _, c := range [][2]string{
		{"topic create a -r 1 --config retention.bytes=10", "10 bytes"},
		{"topic create b -r 1 --config segment.ms=1000 --config segment.ms=2000", "only its last value"},
		{"topic create a -p 5 --if-not-exists", "a exists, and keeps"},
		{"config set topic:a retention.ms=7", "for days write 7d"},
		{"config set topic:a retention.ms=-1", "topic:a: 1 setting set"},
		{"config unset topic:a retention.ms --dry-run", "nothing was changed"},
	} {
		if out, notices, err := s.try("", strings.Fields(c[0])...); err != nil || !strings.Contains(notices, c[1]) || strings.Contains(out, c[1]) {
			t.Errorf("%s: %v, %q", c[0], err, notices)
		}
	}
}
