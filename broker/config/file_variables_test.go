package config

import (
	"maps"
	"strings"
	"testing"

	"millrace/internal/testkit/must"
)

func TestVariablesCountAsTheLastLines(t *testing.T) {
	f := must.Get(Sources{}.ParseWith(strings.NewReader("num.partitions=2\nnode.id=4\nssl.key.password=p\n"), "f", []Variable{
		{Name: "A", Setting: "log.retention.hours", Value: "1", Default: true},
		{Name: "B", Setting: "log.retention.hours", Value: "-1"},
		{Name: "C", Setting: "num.partitions", Value: "6"},
		{Name: "D", Setting: "node.id", Value: "5", Default: true},
		{Name: "E", Setting: "broker.rack", Value: "a", Default: true},
		{Name: "F", Setting: "num.io.threads", Value: "8"},
	}))
	if !maps.Equal(f.Values, settingsIn("num.partitions=6 node.id=4 ssl.key.password=p log.retention.hours=-1 broker.rack=a")) {
		t.Errorf("the values are %v", f.Values)
	}
	if len(f.Warnings) != 1 || f.Warnings[0] != "C: num.partitions is set in f:1 too: this variable wins" || !strings.HasSuffix(f.Idle, "num.io.threads (F)") {
		t.Errorf("the messages are %q and %q", f.Warnings, f.Idle)
	}
}

func TestValueOfAVariableHasTheEscapesOfAFile(t *testing.T) {
	for text, want := range map[string]string{" a\\\n   b ": "ab", `a\nb\\c`: "a\nb\\c", "a\nb\n": "a\nb", "a\\\\\nb": "a\\\nb"} {
		if got := must.Get(PropertyValue(text)); got != want {
			t.Errorf("%q means %q, want %q", text, got, want)
		}
	}
}
