// Command nullbroker is the ceiling that a broker on package netpoll can reach: it
// speaks enough of Kafka's protocol for any producer, walks Produce requests down to
// the batch headers, answers them with ascending offsets, and keeps nothing.
//
//	netpoll loop --> header --> Produce: walk, count ------------------> answer
//	                       \                  \--flush, --wait: gather, one write a turn --> answer
//	                        +-> ApiVersions, Metadata, CreateTopics, InitProducerId (kmsg)
//
// With --flush every loop has one pre-written file, and the batches of a turn are
// written to it with O_DIRECT and RWF_DSYNC before they are answered;
// what arrives while a write is in flight is the next write. That is the least that
// a broker must do whose acknowledgement means durable, without log, index,
// checksum or replication.
//
// With --wait the loop writes by itself and does nothing else meanwhile. That is the simplest durable broker there can be, and
// hard to beat where all cores are busy.
//
// With --followers as well, the loop sends each write to processes that run with --follow, flushes it, and reads their
// acknowledgements. A follower reads, flushes and acknowledges on one thread. That is the least that replication must do:
//
//	nullbroker --follow --addr 127.0.0.1:9093 & nullbroker --follow --addr 127.0.0.1:9094 &
//	nullbroker --wait --followers 127.0.0.1:9093,127.0.0.1:9094
//
// Any topic exists once it is asked for, with --partitions partitions. Nothing can be
// consumed: a Fetch is answered with no record.
package main
