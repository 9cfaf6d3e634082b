// Package auth authenticates the clients of connections. It does no I/O and has no clock: times, randomness, users and
// keys are arguments.
//
//	requests of a connection ──> Login ── message ──> Exchange ──> Client
//	                               │                    │
//	                     allowed requests         plainExchange   ── PBKDF2, on a worker
//	                     lifetime, KIP-368        scramExchange   ── on the event loop, a few HMACs
//	                                              bearerExchange  ── TokenVerifier, on a worker
//	                                              kerberos        ── tickets, on a worker
//
// Login behaves like Kafka's SaslServerAuthenticator. An Exchange is the server's side of one mechanism. A step that
// takes long returns a function (Step.Later), which the caller runs on another goroutine. Until it ends, the caller must
// not handle other frames of the connection.
//
// Unknown users are handled like others until the last step: their salts and keys are derived from Accounts.Secret (RFC
// 5802, section 9), and the same number of hashes is computed. Only users whose credentials have more than MinIterations
// can be distinguished from them.
package auth
