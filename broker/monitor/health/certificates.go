package health

import (
	"fmt"
	"time"

	"millrace/broker/cluster/membership"
)

func expiredCertificates(r *report) {
	for _, n := range r.Nodes {
		for _, c := range n.Certificates {
			if c.Expires.After(r.now) {
				continue
			}
			effect := "new connections of clients fail"
			if c.Listener == membership.ClusterPort {
				effect = "the nodes refuse its new connections, so the next restart of any node cuts it off"
			}
			r.add("a certificate has expired on %s: %s; %s; put a new one into the same file",
				c.Expires.UTC().Format(time.RFC3339), nameCertificate(n.ID, c), effect)
		}
	}
}

// unusableCertificates reports the files of the cluster port with which a node cannot connect after its next start, or already now.
func unusableCertificates(r *report) {
	for _, n := range r.Nodes {
		for _, c := range n.Certificates {
			if c.Faults.Refused != "" {
				r.add("node %d cannot use the new files of its cluster port, and keeps the old certificate only until it stops: %s", n.ID, c.Faults.Refused)
			}
			if c.Faults.ServerOnly != "" && len(r.Nodes) > 1 {
				r.add("node %d cannot connect to the other nodes over TLS: %s", n.ID, c.Faults.ServerOnly)
			}
		}
	}
}

// publicCertificates leaves the faults out, because they name files.
func publicCertificates(all []membership.Certificate) (public []membership.Certificate) {
	for _, c := range all {
		public = append(public, membership.Certificate{Listener: c.Listener, CA: c.CA, Expires: c.Expires})
	}
	return public
}

func expiringCertificates(r *report) {
	for _, n := range r.Nodes {
		for _, c := range n.Certificates {
			if left := c.Expires.Sub(r.now); left > 0 && left < membership.ExpiryWarning {
				r.add("a certificate expires on %s: %s; put a new one into the same file", c.Expires.UTC().Format(time.RFC3339), nameCertificate(n.ID, c))
			}
		}
	}
}

func nameCertificate(node int32, c membership.Certificate) string {
	whose, where := "that of", "listener "+c.Listener
	if c.CA {
		whose = "the CA of"
	}
	if c.Listener == membership.ClusterPort {
		where = "the cluster port"
	}
	return fmt.Sprintf("%s %s on node %d", whose, where, node)
}
