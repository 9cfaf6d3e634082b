package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/internal/testkit/must"
)

func TestVerifyAndStatusFailWhileDamageIsLeft(t *testing.T) {
	dir := t.TempDir()
	b := startLocalBroker(t, dir)
	c := must.Get(kgo.NewClient(kgo.SeedBrokers(b.kafka), kgo.ProducerBatchCompression(kgo.NoCompression())))
	for _, topic := range []string{"hurt", "whole"} {
		runCommand(t, "topic", "create", topic, "--partitions", "1", "-b", b.kafka)
		must.OK(t, c.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: make([]byte, 20_000)}).FirstErr())
	}
	c.Close()
	b.stop()
	segment := must.Get(filepath.Glob(filepath.Join(dir, "logs", "hurt-0.*", "*.log")))[0]
	content := must.Get(os.ReadFile(segment))
	content[500] ^= 1
	must.OK(t, os.WriteFile(segment, content, 0o600))

	b = startLocalBroker(t, dir)
	for _, step := range []struct {
		line, says string
		fails      bool
	}{
		{"status --check", "2 partitions", false},
		{"verify whole", "no damage", false},
		{"verify nothing", `"nothing" does not exist`, true},
		{"verify --node 7", "no node 7", true},
		{"verify --rate 5", "at least 1 MiB", true},
		{"verify --node 1", "hurt:0 offsets 0 to 0 in " + segment, true},
		{"verify hurt --json", `"stuck"`, true},
		{"verify whole", "no damage", false},
		{"verify --cancel", "cancelled", false},
		{"status --check", "millrace log repair --accept-loss --data-dir " + dir, true},
	} {
		out, _, err := tryCommand(t, strings.Fields("cluster "+step.line+" --admin-addr "+b.admin)...)
		if err != nil {
			out += err.Error()
		}
		if err != nil != step.fails || !strings.Contains(out, step.says) {
			t.Errorf("%s: %v: %s", step.line, err, out)
		}
	}
}
