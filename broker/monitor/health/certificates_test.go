package health

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"millrace/broker/cluster/membership"
)

func TestFaultsOfTheClusterCertificateAreProblemsWithoutPublicPaths(t *testing.T) {
	now := time.Unix(1e9, 0)
	const reason = "/etc/node.pem lacks clientAuth"
	for _, c := range []struct {
		faults  membership.CertificateFaults
		nodes   int
		problem bool
	}{
		{membership.CertificateFaults{Refused: reason}, 1, true},
		{membership.CertificateFaults{ServerOnly: reason}, 1, false},
		{membership.CertificateFaults{ServerOnly: reason}, 2, true},
	} {
		s := &membership.ClusterStatus{Nodes: make([]membership.NodeStatus, c.nodes)}
		s.Nodes[0].Certificates = []membership.Certificate{{Listener: membership.ClusterPort, Expires: now.AddDate(1, 0, 0), Faults: c.faults}}
		public, _ := Public(s, now)
		if all := Problems(s, now); strings.Contains(fmt.Sprint(all), reason) != c.problem || strings.Contains(fmt.Sprint(public), reason) {
			t.Errorf("%+v: %q, and in public %q", c, all, public)
		}
	}
}
