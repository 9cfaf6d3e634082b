// Package mirrorapi has the requests of the mirror commands and their responses, for the broker and for its clients.
//
// They travel as JSON in a tagged field of DescribeCluster, so that they use the TLS, authentication and ACLs of any
// listener, or the administrator's socket. Status needs DESCRIBE on the cluster, all others ALTER. Any broker handles them, and
// each may be repeated. A broker without mirrors ignores the field.
package mirrorapi
