package keptload

import (
	"strings"
	"testing"
)

func TestARunWithoutKeptBatchesFails(t *testing.T) {
	const keeping = "millrace_shard_kept_bytes{shard=\"0\"} 900\nmillrace_shard_kept_dead_bytes{shard=\"0\"} 100\n"
	const dead = "millrace_shard_kept_bytes{shard=\"0\"} 900\nmillrace_shard_kept_dead_bytes{shard=\"0\"} 900\n"
	var l Load
	for i, step := range []struct {
		metrics string
		passes  bool
	}{{dead, false}, {keeping, true}, {"millrace_ready 0\n", true}, {dead, true}, {dead, true}, {dead, false}} {
		l.count(strings.NewReader(step.metrics))
		if text, err := l.Verdict(); (err == nil) != step.passes {
			t.Errorf("after scrape %d: %s: %v", i, text, err)
		}
	}
}
