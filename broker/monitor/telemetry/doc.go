// Package telemetry receives the metrics that clients push (KIP-714) and aggregates them.
//
//	operator: Subscription ----> Receiver <---- Subscriptions, Push: clients
//	                                |
//	                                v
//	                             totals ----> WriteSeries: Prometheus' text format
//
// Subscriptions define which metrics are wanted from which clients. Values are aggregated by subscription and metric, not
// by client, so the number of series does not depend on the number of clients.
//
// # Contract
//
//   - A push is limited to MaxBytes, and to unpackedMax after decompression. Metrics that are not in the client's subscriptions
//     are dropped, and so are metrics beyond seriesMax.
//   - Counters arrive as increments (delta temporality, which Subscriptions requests) and are summed. For other metrics the mean
//     and the maximum of the last push interval are reported.
//   - The Receivers of all brokers give a client the same subscription id, so it may change to another broker at any time.
//
// # Threads and locks
//
// A Receiver may be used by any goroutine. Its lock is not held while a push is decompressed and read.
package telemetry
