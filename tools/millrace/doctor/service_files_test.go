package doctor

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"millrace/internal/testkit/must"
	"millrace/tools/millrace/service"
)

func TestAKeyThatOnlyRootCanReadIsNamed(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("SKIPPED: this needs root")
	}
	key := filepath.Join(t.TempDir(), "node.pem")
	must.OK(t, os.WriteFile(key, nil, 0o600))
	findings := filesCheck(t.Context(), Options{Service: &service.Unit{User: "nobody"}, Files: []string{key, os.DevNull}})
	if len(findings) != 1 || findings[0].Verdict != Bad || !strings.HasPrefix(findings[0].Advice, "chown nobody: "+key) {
		t.Errorf("%+v", findings)
	}
}
