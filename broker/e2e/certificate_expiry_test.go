package e2e

import (
	"strings"
	"testing"
	"time"

	"millrace/broker"
	"millrace/broker/cluster/certwatch"
	"millrace/broker/cluster/membership"
	"millrace/internal/testkit/testcluster"
)

func TestExpiryIsLoggedBeforeAndAtTheEnd(t *testing.T) {
	logged := &testcluster.LogLines{}
	b, _ := testcluster.StartBroker(t, t.TempDir(), secured(t, testStores+"keys.pem"), logged.Collect)
	end := b.Certificates.Store("SSL").Expiry()
	lines := func(text string) (n int) {
		for line := range strings.Lines(logged.String()) {
			if strings.Contains(line, text) && strings.Contains(line, "listener=SSL ") {
				n++
			}
		}
		return n
	}
	start := func() *certwatch.Watcher {
		w := certwatch.New(b.Log, nil)
		w.Add("SSL", b.Certificates.Store("SSL"))
		return w
	}
	w := start()
	for _, step := range []struct {
		left, next    time.Duration
		soon, expired int
	}{
		{31 * 24 * time.Hour, certwatch.Interval, 0, 0},
		{25 * time.Hour, certwatch.Interval, 1, 0},
		{2 * time.Hour, certwatch.Interval, 1, 0},
		{10 * time.Second, 10 * time.Second, 2, 0},
		{0, certwatch.Interval, 2, 1},
		{-time.Hour, certwatch.Interval, 2, 1},
		{-24 * time.Hour, certwatch.Interval, 2, 2},
	} {
		next := w.Announce(end.Add(-step.left))
		if soon, expired := lines("a certificate expires soon"), lines("a certificate has expired"); soon != step.soon || expired != step.expired || next > step.next {
			t.Fatalf("with %v left: %d warnings, %d errors, next check in %v:\n%s", step.left, soon, expired, next, logged)
		}
	}
	start().Announce(end.Add(time.Hour))
	if lines("a certificate expires soon") != 2 || lines("a certificate has expired") != 3 {
		t.Errorf("a start with an expired certificate:\n%s", logged)
	}
}

func TestCertificatesOfTheClusterPortAreReported(t *testing.T) {
	t.Parallel()
	f := testcluster.New(t, 1, 2)
	withTLS := nodeTLS(t, false)
	f.Start(func(o *broker.Options) { testcluster.Bootstrap(o); withTLS(o) }, 1, 2)
	s, err := f.Broker(1).Operator().Status(testcluster.Context(t))
	if err != nil {
		t.Fatal(err)
	}
	n, _ := s.Node(2)
	if c := n.Certificates; len(c) != 2 || c[0].Listener != membership.ClusterPort || c[0].Expires.Year() < 2100 || !c[1].CA {
		t.Errorf("certificates of node 2: %+v", c)
	}
	var metrics strings.Builder
	f.Broker(2).WriteMetrics(&metrics)
	for _, labels := range []string{`{listener="cluster port"}`, `{listener="cluster port",ca="true"}`} {
		if !strings.Contains(metrics.String(), "millrace_certificate_expiry_seconds"+labels) {
			t.Errorf("no series %s", labels)
		}
	}
}
