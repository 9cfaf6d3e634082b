package process

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestManyCoresKeepsTheSettingsOfACommand(t *testing.T) {
	dir := t.TempDir()
	own := filepath.Join(dir, "own.properties")
	if err := os.WriteFile(own, []byte("num.partitions=3"), 0o600); err != nil {
		t.Fatal(err)
	}
	p := &Process{Command: []string{"millrace", "standalone", "--config=" + own, "--shards", "1"}, LogFile: filepath.Join(dir, "log")}
	t.Setenv(ManyCoresVariable, "")
	if command, err := p.shapedCommand(); err != nil || !slices.Equal(command, p.Command) {
		t.Errorf("without the variable the command is %v (%v)", command, err)
	}
	t.Setenv(ManyCoresVariable, "1")
	command, err := p.shapedCommand()
	if err != nil || flagValue(command, "--shards") != "8" {
		t.Fatalf("the command is %v (%v)", command, err)
	}
	if text, err := os.ReadFile(flagValue(command, "--config")); err != nil || string(text) != "num.partitions=3\nnum.network.threads=16\n" {
		t.Errorf("its configuration is %q (%v)", text, err)
	}
}
