package main

import (
	"fmt"
	"time"

	"millrace/broker/membership"
)

// expiredCertificates returns a line for each certificate of a node that has expired at now.
func expiredCertificates(s *membership.ClusterStatus, now time.Time) (lines []string) {
	for _, n := range s.Nodes {
		for _, c := range n.Certificates {
			if c.Expires.After(now) {
				continue
			}
			effect := "new connections of clients fail"
			if c.Listener == membership.ClusterPort {
				effect = "the nodes refuse its new connections, so the next restart of any node cuts it off"
			}
			lines = append(lines, fmt.Sprintf("a certificate has expired on %s: %s; %s; put a new one into the same file",
				c.Expires.UTC().Format(time.RFC3339), nameCertificate(n.ID, c), effect))
		}
	}
	return lines
}

// expiringCertificates returns a line for each certificate of a node that expires soon after now.
func expiringCertificates(s *membership.ClusterStatus, now time.Time) (lines []string) {
	for _, n := range s.Nodes {
		for _, c := range n.Certificates {
			if left := c.Expires.Sub(now); left > 0 && left < membership.ExpiryWarning {
				lines = append(lines, fmt.Sprintf("a certificate expires on %s: %s; put a new one into the same file",
					c.Expires.UTC().Format(time.RFC3339), nameCertificate(n.ID, c)))
			}
		}
	}
	return lines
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
