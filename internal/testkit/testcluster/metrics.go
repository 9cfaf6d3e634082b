package testcluster

import (
	"strconv"
	"strings"
	"testing"
)

// PartitionMetrics are the figures of a broker's partitions and groups by name and labels.
func PartitionMetrics(t *testing.T, b *Broker) map[string]int64 {
	t.Helper()
	var page strings.Builder
	b.WritePartitionMetrics(Context(t), &page)
	out := map[string]int64{}
	for line := range strings.Lines(page.String()) {
		if strings.HasPrefix(line, "# ") {
			continue
		}
		at := strings.LastIndexByte(line, ' ')
		value, err := strconv.ParseInt(strings.TrimSpace(line[at+1:]), 10, 64)
		if _, twice := out[line[:at]]; err != nil || twice {
			t.Errorf("line %q: twice %t, %v", line, twice, err)
		}
		out[line[:at]] = value
	}
	return out
}
