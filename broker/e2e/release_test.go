package e2e

import (
	"strings"
	"testing"

	"millrace/broker"
	"millrace/internal/testkit/must"
	"millrace/internal/testkit/testcluster"
)

func TestTheStatusAndAMetricHaveTheRelease(t *testing.T) {
	b, _ := testcluster.StartBroker(t, t.TempDir(), func(o *broker.Options) { o.Release = "1.2.3" })
	if got := must.Get(b.Operator().StatusOrOwn(t.Context())).Nodes[0].Release; got != "1.2.3" {
		t.Errorf("the status has the release %q", got)
	}
	var page strings.Builder
	if b.WriteMetrics(&page); !strings.Contains(page.String(), "\nmillrace_release{version=\"1.2.3\"} 1\n") {
		t.Error("no metric has the release")
	}
}
