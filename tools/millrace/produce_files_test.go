package main

import (
	"strings"
	"testing"

	"millrace/tools/millrace/cli"
)

func TestProduceWritesWholeFilesAndOtherDelimiters(t *testing.T) {
	t.Parallel()
	const document = "{\n \"value\": \"v\"\n}\n"
	s, file := newShell(t), settingsFile(t, document)
	for i, c := range []struct{ args, input, want, notice string }{
		{"--file " + file + " --file -", "\xff\x00\r\n", document + "|\xff\x00\r\n|", ""},
		{"--json --file " + file, "", "v|", ""},
		{`--delimiter \x00;`, "a\nb\x00;\x00;c", "a\nb||c|", ""},
		{file, "", file + "|", "--file " + file + " writes the file"},
		{"", document, `{| "value": "v"|}|`, "--file - writes all of it as one"},
		{"x --command-config " + settingsFile(t, "acks=all", "compression.type=lz4"), "", "x|", ": compression.type (use --compression)\n"},
	} {
		topic := string(rune('a' + i))
		s.run("topic", "create", topic, "-r", "1", "-p", "1")
		_, notices, err := s.try(c.input, strings.Fields("produce "+topic+" "+c.args)...)
		if got := s.run("consume", topic, "--until", "end", "-f", "%v|"); err != nil || got != c.want {
			t.Errorf("%s wrote %q: %v", c.args, got, err)
		}
		if !strings.Contains(notices, c.notice) || c.notice == "" && strings.Contains(notices, "note:") {
			t.Errorf("%s: %q", c.args, notices)
		}
	}
	for _, args := range []string{"x --file " + file, "--file " + file + ".missing", "x --delimiter ;", `--delimiter \q`, "--json --file -", "--file - --file -"} {
		if _, _, err := s.try("", strings.Fields("produce a "+args)...); !cli.IsUsage(err) {
			t.Errorf("%s: %v", args, err)
		}
	}
	if _, _, err := s.try("", "produce", "a", "x", "-p", "7"); err == nil || !strings.Contains(err.Error(), "a has no partition 7") {
		t.Errorf("a partition that does not exist: %v", err)
	}
}
