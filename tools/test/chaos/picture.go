package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"millrace/broker/replica"
	"millrace/tools/test/chaos/history"
)

// rebuilding ends the refusal of a replica that withdraws for a rebuild, which is how a quarantined log heals.
const rebuilding = "it is damaged, and will copy the partition again"

// alarms records a violation for each replica that was stopped because it would have had to remove committed records to
// follow its leader. Clients may never notice, because the replica keeps the records, but one of the two replicas has
// violated a rule.
func (t *test) alarms() {
	for _, n := range t.cluster.Nodes {
		text, err := os.ReadFile(n.LogFile)
		if err != nil {
			t.recorder.Brokef("%v: %v", n, err)
			continue
		}
		for line := range strings.Lines(string(text)) {
			if strings.Contains(line, replica.ErrStopped.Error()) && !(t.o.damage && strings.Contains(line, rebuilding)) {
				t.recorder.Add(history.Event{Kind: history.Differ, Text: fmt.Sprintf("%v: %s", n, strings.TrimSpace(line))})
			}
		}
	}
}

// pictures has the admin endpoints that are saved from every node when a run is stuck, by file name.
var pictures = map[string]string{
	"cluster.json":   "/cluster",
	"metrics.txt":    "/metrics",
	"goroutines.txt": "/debug/pprof/goroutine?debug=2",
}

// picture saves the state of all nodes for debugging.
func (t *test) picture() {
	for _, n := range t.cluster.Nodes {
		for name, path := range pictures {
			page, err := n.Get(path, 3*time.Second)
			if err = errors.Join(err, os.WriteFile(filepath.Join(t.dir, fmt.Sprintf("node-%d-%s", n.ID, name)), page, 0o644)); err != nil {
				t.o.log.Warn("no picture", "node", n.ID, "of", path, "err", err)
			}
		}
	}
}
