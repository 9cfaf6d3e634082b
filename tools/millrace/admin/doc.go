// Package admin is the broker's HTTP server: /metrics, /healthz, /readyz, /cluster, /debug/pprof, and a page for
// people.
//
//	GET /              the page for a browser, the list of routes for others
//	GET /page/...      the page's files, and its data in JSON from package overview; not a stable interface
//	GET /metrics       Prometheus text; counters of the broker and of the Go process, as many on every broker
//	GET /metrics/partitions  the same, for each partition that it leads and each offset that was committed with it
//	GET /healthz       200 while the process should be left alone (also while it recovers), 503 once it has failed
//	GET /readyz        200 when clients are served and the replicas have caught up after the start, else 503 with the reason
//	GET /cluster       the state of the cluster in JSON (membership.ClusterStatus); 404 on a broker that runs alone, without ?standalone=true
//	GET /cluster/verify    the progress of a check; ?id= and node= come from the response that started it
//	GET /cluster/moves     the disks of all nodes, the running moves and what cannot move (plan.State)
//	GET /cluster/replicas  which replica is where; ?topic=, node= and under_replicated=true select some
//	GET /debug/pprof/  Go's profiles
//
// The following routes change the cluster. They take small JSON bodies and need a header (HeaderGuard). They answer
// 204, or 200 with JSON, or a status of 400 and above with the reason (ErrorAnswer).
//
//	POST /cluster/promote   {"node": 4}                            gives a joined node a vote
//	POST /cluster/remove    {"node": 4, "force": false}            takes a node out for good
//	POST /cluster/drain     {"node": 4, "undo": false}             moves everything away from a node; "force" skips the check
//	POST /cluster/balance   {"dry_run": false}                     evens out; answers {"moves": 3, "plan": ...}
//	POST /cluster/stop-balance {}                                  ends a balance, and cancels its moves
//	POST /cluster/empty-disk   {"node": 4, "path": "/mnt/b"}       moves everything off a directory; also "undo" and "force"
//	POST /cluster/pause        {"seconds": 3600}                   pauses the controller's moves; 0 ends the pause
//	POST /cluster/maintenance  {"node": 4, "seconds": 3600}        puts a node into maintenance; 0 ends it
//	POST /cluster/verify       {"topics": [], "node": 4}           starts a check of stored records (membership.VerifyRequest)
//	POST /cluster/set-rf    {"topics": [], "replication_factor": 3}  no topics: all of them
//	POST /cluster/disconnect  {"user": "alice"}                    ends the connections of a user; on a broker alone, too
//	POST /cluster/end-waits  {"dry_run": false}                    answers with membership.EndedWaits
//	POST /cluster/finalize  {"level": 0}                           0: the highest possible level; answers {"level": 4, "before": 3}
//
// The server starts before the broker, so that a supervisor does not take a long recovery for a dead process. It has
// no authentication, so it listens on the loopback address by default: every client that can connect may use all of
// the above. On a secured broker (config.Secured) the address is protected: it serves /metrics, /healthz and /readyz, and
// the page with its problems and charts only. With a bearer token it also serves /metrics/partitions (see AllowTokens). An
// address that is not protected answers browsers only under names that a foreign web page cannot have (see AllowHosts).
//
// With an audit trail, every POST and every refusal is recorded, with the body of the request (see audited).
//
// # Records
//
// GET /page/records reads with a Kafka client (package records), never with the broker's own permissions. The admin address serves it
// only after ServeRecords, and only to requests that isLocal accepts. A protected address and the socket never do. PageProxy serves it
// with the client of its user.
//
// # The socket
//
// The file admin.sock in the data directory serves all of this to the broker's user and to root, and one route more:
//
//	POST /kafka?key=N&version=N   one admin request of Kafka's protocol with every right
//
// The bodies are those of the protocol, without length and header. Client implements it. PageProxy brings the page from
// the socket to a browser.
package admin
