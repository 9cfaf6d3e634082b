// Package adminapi handles the requests that read or change the cluster's metadata: topics, settings, ACLs, users, quotas,
// reassignments, elections and features.
//
// Every broker handles them. Before a change it catches up with the other brokers (Handlers.CatchUp). It then proposes the
// change, and responds when it has applied the change itself, so that the client's next request finds it. Handlers that take
// a context block, and must run on request.Workers.
package adminapi
