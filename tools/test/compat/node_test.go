package compat

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

func TestKafkaJS(t *testing.T) {
	t.Log("\n" + kafkajs(t, "kafkajs.js", Broker(t, fastGroups...)))
}

// kafkajs runs a script of the folder node.
func kafkajs(t *testing.T, script string, args ...string) string {
	t.Helper()
	need(t, "node", "npm")
	dir := cache(t, "kafkajs", func(dir string) error {
		out, err := Try(t.Context(), installTimeout, nil, dir, "npm", "install", "--silent", "--fetch-retries=0", "--fetch-timeout=10000", "--no-audit", "--no-fund", "kafkajs@2.2.4")
		if err != nil {
			return fmt.Errorf("%w: %s", err, tail([]byte(out), 500))
		}
		return nil
	})
	// Node looks for packages beside the script.
	text, err := os.ReadFile(filepath.Join("node", script))
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, script), text, 0o644); err != nil {
		t.Fatal(err)
	}
	return Run(t, javaRun, nil, dir, "node", append([]string{script}, args...)...)
}
