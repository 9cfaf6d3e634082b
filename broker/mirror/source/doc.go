// Package source connects a mirror to the cluster that it copies, with franz-go's client. It sends requests as they are
// given, and decides nothing.
//
// A client has, for each broker, one connection for Fetch, one for Produce and one for most other requests. It learns
// the brokers' addresses from every Metadata response. Requests on one connection are answered in order, and canceling a
// Fetch or a Produce closes its connection. The connection for Fetch is this package's own, because franz-go allocates
// each response anew.
//
// Errors name their cause and the next step, for the operator. A client may be used by any goroutine.
package source
