package main

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestATimeDeletesNoRecordWithoutATimestamp(t *testing.T) {
	t.Parallel()
	s := newRealShell(t)
	line := func(timestamp int64) string { return fmt.Sprintf(`{"value": "x", "timestamp": %d}`+"\n", timestamp) }
	none, old, fresh := line(-1), line(time.Now().Add(-72*time.Hour).UnixMilli()), line(time.Now().UnixMilli())
	for topic, c := range map[string]struct {
		records, says string
		left          int
	}{
		"all":    {none + none, "error: all:0: nothing was deleted: the record at offset 0 has no timestamp", 2},
		"last":   {old + none, "error: last:0: nothing was deleted: the record at offset 1 has no timestamp", 2},
		"middle": {old + none + old + fresh, "error: middle:0: nothing was deleted: the record at offset 1 has no timestamp", 4},
		"later":  {old + fresh + none, "!error", 2},
		"never":  {old + old, "!error", 0},
	} {
		s.run("topic", "create", topic, "-r", "1", "-p", "1")
		s.says(c.records, "produce "+topic+" --json")
		s.says("", "topic trim "+topic+" --before 2d --dry-run", c.says)
		s.says("", "topic trim "+topic+" --before 2d", c.says)
		if left := strings.Count(s.run("consume", topic, "--from", "start", "-e"), "x"); left != c.left {
			t.Errorf("%s has %d records, want %d", topic, left, c.left)
		}
	}
	s.says("", "group reset-offsets g --topic all --to 2d", "have no timestamps")
	s.says("", "group reset-offsets g --topic last --to 2d", "!have no timestamps")
	s.says("", "topic trim all --before end", "!error")
}
