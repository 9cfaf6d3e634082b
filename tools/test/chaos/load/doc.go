// Package load has the clients that load a cluster during the faults, and record what they see.
//
//	Producer   sends numbered records in bursts to random partitions: idempotent, acks=all or acks=1
//	Reader     reads all partitions from the start without a group, and lists end offsets
//	Member     is a member of a consumer group whose members come and go
//	Foreign*   are a producer, a reader and members whose client is another program, with messages in JSON
//	Committer  commits increasing offsets of a group and reads them back
//	Churner    creates, deletes and lists topics of a standalone broker
//	Auditor    reads back what a standalone broker has recovered after each fault
//	Appender   appends to lists in transactions, some of which it commits, aborts or leaves open
//	ListReader reads the lists with read_committed
//	Watcher    asks each node for the leaders
//	Prober     sends one record to every partition to check for progress
//	Burster    offers more records at once than a slow link carries
//	OpenLoop   sends a record every two milliseconds to measure pauses of acknowledgements
//	Last       reads everything from start to end after the run
//
// Each has one goroutine, its own clients and its own client number in the history. Everything stops with its context,
// except for producers, which first wait for the answers to their last records, and appenders, which leave no transaction
// open.
package load
