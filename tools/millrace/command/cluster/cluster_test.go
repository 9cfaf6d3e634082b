package cluster

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"millrace/broker/cluster/membership"
)

func TestClusterStatusShowsEachRelease(t *testing.T) {
	s := but(three(), 1, func(n *membership.NodeStatus) { n.Release, n.Authorizer = "0.9.1", new(false) })
	s = but(s, 2, func(n *membership.NodeStatus) { n.Release, n.Authorizer = "0.8.0", new(false) })
	var out strings.Builder
	if err := writeStatus(&out, &s); err != nil || !regexp.MustCompile(`RELEASE\n1.* 0\.9\.1\n2.* 0\.8\.0\n3.* -\n`).MatchString(out.String()) {
		t.Errorf("%v\n%s", err, &out)
	}
}

func TestClusterStatusNamesDisksCertificatesAndRejections(t *testing.T) {
	on, off := true, false
	expiring := func(listener string, ca bool, days int) []membership.Certificate {
		return []membership.Certificate{{Listener: listener, CA: ca, Expires: time.Now().AddDate(0, 0, days)}}
	}
	certificate := func(f membership.CertificateFaults) membership.NodeStatus {
		return membership.NodeStatus{Certificates: []membership.Certificate{{Listener: membership.ClusterPort, Expires: time.Now().AddDate(1, 0, 0), Faults: f}}}
	}
	for _, c := range []struct {
		node    membership.NodeStatus
		line    string
		trouble bool
	}{
		{membership.NodeStatus{DiskFull: true}, "the disk of node 2 is full", true},
		{membership.NodeStatus{Certificates: expiring(membership.ClusterPort, false, -1)}, "Z: that of the cluster port on node 2; the nodes refuse", true},
		{membership.NodeStatus{Certificates: expiring("SSL", false, -1)}, "! a certificate has expired on", true},
		{membership.NodeStatus{Certificates: expiring("SSL", true, 5)}, "Z: the CA of listener SSL on node 2", false},
		{certificate(membership.CertificateFaults{Refused: "no clientAuth"}), "node 2 cannot use the new files of its cluster port", true},
		{certificate(membership.CertificateFaults{ServerOnly: "no clientAuth"}), "node 2 cannot connect to the other nodes over TLS: no clientAuth", true},
		{membership.NodeStatus{Rejection: "the cluster secrets differ"}, "nodes 1 and 2 refuse each other: the cluster secrets differ", true},
		{membership.NodeStatus{Authorizer: &off}, "node 2 is open: it has no authorizer", false},
	} {
		c.node.ID, c.node.State = 2, membership.NodeLive
		first := membership.NodeStatus{ID: 1, State: membership.NodeLive, Authorizer: &on, Certificates: expiring("SSL", false, 90)}
		s := membership.ClusterStatus{AnsweredBy: 1, Controller: 1, Nodes: []membership.NodeStatus{first, c.node}}
		var out strings.Builder
		if err := writeStatus(&out, &s); err != nil {
			t.Fatal(err)
		}
		if text := out.String(); !strings.Contains(text, c.line) || strings.Contains(text, "on node 1") || (len(troubles(&s)) > 0) != c.trouble {
			t.Errorf("want %q, as a trouble: %v; got\n%s", c.line, c.trouble, text)
		}
	}
}
