package mirror

import (
	"strings"
	"testing"
)

func hasTexts(t *testing.T, out string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(strings.Join(strings.Fields(out), " "), text) {
			t.Errorf("%q is not in:\n%s", text, out)
		}
	}
}
