// Package clients says who loads a cluster. It watches the requests of all clients for some seconds, and names the quota that
// would limit each.
//
//	Meter           stands for a client on one connection, and enters its requests into every open window
//	Watcher.Watch   opens a window on one broker, and returns its Observation when the window ends
//	Merge           makes the Report of a cluster from the observations of its nodes
//	Call, Serve     carry a Report in a tagged field of DescribeCluster, so that it uses a listener's TLS and ACLs
//
// Only refused records are also counted outside of windows, for the metrics and the broker log (refusals.go).
//
// # Cost
//
// While no window is open, a call of a Meter costs one atomic load and no allocation. In a window it also costs an uncontended
// lock and a lookup in a map.
//
// A broker has at most windowsMax windows. Each has room for clientsMax clients with topicsMax topics each. When that is used up,
// the lightest are added to a row of others, so a heavy client is found among any number of light ones.
//
// # Threads and locks
//
// Any goroutine may use a Meter. Each window has one table for each event loop. No other lock is taken under the lock of a table.
package clients
