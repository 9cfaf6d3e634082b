package e2e

import (
	"strings"
	"testing"

	"millrace/internal/testkit/testcluster"
)

// publicMetrics returns the metrics that anyone may read.
func publicMetrics(b *testcluster.Broker) string {
	var text strings.Builder
	b.WriteMetrics(&text)
	b.WriteClientMetrics(&text, false)
	return text.String()
}

func TestPublicMetricsNameNoThrottledClient(t *testing.T) {
	b, _ := testcluster.StartBroker(t, t.TempDir())
	testcluster.SetQuota(t, b, "producer_byte_rate", 1, "user", "", "client-id", "")
	for _, user := range []string{"alice", "bob"} {
		b.Quotas.Of(nil, user, []byte("payroll"), 0).Produced(10_000, b.Clock.Elapsed())
	}
	public := publicMetrics(b)
	for _, name := range []string{"alice", "bob", "payroll"} {
		if strings.Contains(public, name) {
			t.Errorf("the public metrics name %s", name)
		}
	}
	const hidden = `millrace_throttled_client_seconds{quota="produce",user="(hidden)",client_id="(hidden)",ip="(hidden)"} `
	if strings.Count(public, hidden) != 1 || !strings.Contains(public, `millrace_throttled{quota="produce"} 2`) {
		t.Errorf("the public metrics do not show that clients are throttled:\n%s", public)
	}
	var named strings.Builder
	b.WriteClientMetrics(&named, true)
	if want := `millrace_throttled_client_seconds{quota="produce",user="bob",client_id="payroll",ip=""} `; !strings.Contains(named.String(), want) {
		t.Errorf("no %s in\n%s", want, named.String())
	}
}
