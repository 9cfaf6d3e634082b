// Package peercall sends many small questions to other brokers in few calls of the cluster port.
//
//	Caller.Ask ---> lane of the broker ---> one call for all questions that wait ---> Serve ---> handler of each question
//
// Questions to one broker that arrive while calls are under way are sent together in the next one. An answer that
// takes longer than Patience does not delay the others of its call: its question ends with ErrNoAnswer, although the
// other broker may still act on it.
//
// # Threads
//
// A Caller is safe for concurrent use. Handlers and callbacks run on any goroutine, concurrently.
package peercall
