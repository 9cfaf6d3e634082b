package group

import (
	"strings"
	"testing"
)

func TestResetFromAFileSaysWhatItLeavesOut(t *testing.T) {
	for _, c := range []struct {
		file, topic, want string
	}{
		{"orders-0 5\norders,1,7\n", "", "line 1 of - is not used"},
		{"orders,0,-\norders,1,7\n", "", "stay as they are: orders:0"},
		{"orders,0,5\n", "orders:0,1", "--topic orders:1 selects no offset"},
	} {
		var selected []selectedTopic
		if c.topic != "" {
			selected, _ = parsePartitions(strings.Split(c.topic, ","))
		}
		var said strings.Builder
		if _, err := readOffsetFile(t.Context(), "-", strings.NewReader(c.file), "billing", selected, false, &said); err != nil {
			said.WriteString(err.Error())
		}
		if !strings.Contains(said.String(), c.want) {
			t.Errorf("%q: the command says %q, want %q", c.file, said.String(), c.want)
		}
	}
}
