// Package tagged carries a request and its response as JSON in a private tagged field of DescribeCluster. So a command uses the TLS,
// authentication and ACLs of any listener, and a broker that does not know the field ignores it.
// It also has the field by which a partition names the nodes that it waits for.
// docs/internals/cluster-protocol.md lists the fields.
package tagged
