package incidents

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"millrace/internal/testkit/must"
)

// Service discovery drops a pod without an address, so its series end, and up never becomes 0.
func TestAnAlertPagesWhenAllTargetsOfAJobAreGone(t *testing.T) {
	if _, err := exec.LookPath("promtool"); err != nil {
		t.Skip("SKIPPED: promtool is not installed; make incidents needs it too")
	}
	const test = `
rule_files: [%q]
tests:
  - interval: 1m
    input_series:
      - {series: 'up{job="millrace/gone",instance="0"}', values: 1+0x10 stale}
      - {series: 'up{job="millrace/gone",instance="0",page="partitions"}', values: 1+0x10 stale}
      - {series: 'up{job="millrace/shrunk",instance="0"}', values: 1+0x200}
      - {series: 'up{job="millrace/shrunk",instance="1"}', values: 1+0x10 stale}
      - {series: 'up{job="millrace/restarted",instance="0"}', values: 1+0x10 stale 1+0x200}
      - {series: 'up{job="other",instance="0"}', values: 1+0x10 stale}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 12m, exp_samples: []}
      - {expr: &pages 'count by (job) (ALERTS{alertstate="firing",severity="page"})', eval_time: 14m, exp_samples: &gone [{labels: '{job="millrace/gone"}', value: 1}]}
      - {expr: *pages, eval_time: 3h, exp_samples: *gone}
`
	file := filepath.Join(t.TempDir(), "test.yaml")
	must.OK(t, os.WriteFile(file, fmt.Appendf(nil, test, must.Get(filepath.Abs("../alerts.yaml"))), 0o600))
	if out, err := exec.Command("promtool", "test", "rules", file).CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
