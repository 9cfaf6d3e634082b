// Package coordinatorapi runs the coordinators of groups and of transactions on one broker, and handles their requests.
//
//	request ---> Handlers (ACLs, topics) ---> coordinator.Runner of the id's partition ---> group.Machine or txn.Machine
//
// A broker has one coordinator for each partition of __consumer_offsets and __transaction_state that it leads. Package route
// carries the messages between them and the leaders of other partitions.
//
// Handlers that take a context block, and must run on request.Workers. The others run on an event loop, and move costly
// work to a worker themselves.
package coordinatorapi
