package authority

import (
	"strings"
	"testing"

	"millrace/internal/testkit/must"
)

func TestNamesThatJavaRefusesAreOnlyRenewed(t *testing.T) {
	longest := strings.Repeat("a", labelMax)
	good := []string{"kafka-1", "1a.2.example", "*.example.com", "10.0.0.1", "::1", longest + "." + longest}
	for _, host := range []string{"kafka_1", "a._b.example", "*.my_nodes.svc", longest + "a.example", "10.1", "10.0.0.01", "1234"} {
		dir := t.TempDir()
		for _, hosts := range [][]string{good, {"kafka", host}} {
			if _, err := CheckForJava(dir, append(good, host)); err == nil || !strings.Contains(err.Error(), host) {
				t.Errorf("%s as a new name: %v", host, err)
			}
			_, _, err := New(dir, start, year).Node(hosts)
			must.OK(t, err)
		}
		if notes, err := CheckForJava(dir, append(good, host)); err != nil || len(notes) != 1 || !strings.Contains(notes[0], host) {
			t.Errorf("%s at a renewal: %q, %v", host, notes, err)
		}
	}
}
