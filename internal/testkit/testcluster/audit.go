package testcluster

import (
	"bytes"
	"encoding/json"
	"os"
	"testing"

	"millrace/broker/request/audit"
)

// AuditLines returns the whole lines of an audit trail that have an action, or all if it is empty.
func AuditLines(t testing.TB, path, action string) (lines []audit.Line) {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for one := range bytes.Lines(text[:bytes.LastIndexByte(text, '\n')+1]) {
		var l audit.Line
		if err := json.Unmarshal(one, &l); err != nil {
			t.Fatalf("%q: %v", one, err)
		}
		if action == "" || l.Action == action {
			lines = append(lines, l)
		}
	}
	return lines
}
