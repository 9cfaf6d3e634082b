package server

import (
	"millrace/broker/cluster/membership"
	"millrace/tools/millrace/cli"
)

// addTLS is the way to TLS on the cluster port. A secret cannot be introduced node by node, because nodes with and without one
// refuse each other.
const addTLS = "run millrace cert create --host NAME for each node, and start each with --cluster-tls-cert certs/NAME.cluster.pem " +
	"--cluster-tls-key certs/NAME.cluster.pem --cluster-tls-ca certs/cluster-ca.pem. In a running cluster, also add --cluster-tls-optional, " +
	"and remove it in a second rolling restart"

// checkClusterAccess refuses a cluster port that is less protected than the configuration asks for. A process that is admitted on
// that port can act as a node, whatever the listeners and the ACLs say.
func (p *plan) checkClusterAccess(c *membership.ClusterOptions) error {
	switch {
	case c.TLS == nil && p.tlsBetweenNodes != "":
		return cli.Usagef("%s asks for TLS between the nodes, but they use the cluster port, which has none: %s", p.tlsBetweenNodes, addTLS)
	case !p.secured || len(c.Secret) > 0:
	case c.TLS == nil:
		return cli.Usagef("this node has TLS, SASL or an authorizer for clients, but anyone could join on its cluster port and read all topics: %s. "+
			"If all nodes are stopped, the same --cluster-secret-file on each is enough", addTLS)
	case c.TLS.Optional() && !c.Open(): // warnOpen names a port that other machines can reach
		p.warnings = append(p.warnings, "the cluster port still admits nodes without a certificate: remove --cluster-tls-optional once every node has one")
	}
	return nil
}
