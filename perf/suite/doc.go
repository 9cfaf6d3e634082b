// Command suite runs the benchmarks: it starts brokers, loads them, and compares the results with the limits of the
// machine and with a null broker, which parses requests and stores nothing. The scripts in perf/ build and call it.
//
//	machine --> limits --> round 1: all rows, round 2: in reverse order, ... --> medians --> table, JSON, CSV
//	                         |
//	                         +- a row and a system: new directory, start, load, sample, read back, stop
//
// A row is a load, and a system is a broker with its configuration: Millrace with flushes (D2), Millrace with
// write caching (cached), the null broker, the null broker with one durable write per turn of its event
// loop, and Apache Kafka with its defaults (K1) and with flushes (K2). Clusters of three brokers are separate systems
// (D2x3, K1x3) with separate rows. Their results are valid only if all replicas stayed in sync and are equal after the
// run.
//
// The comparison (the files compare*.go) makes all published figures. It keeps its processes for many rows, because a JVM
// needs minutes to reach its best rate. A row is a load, or some cases that measure a feature (cases*.go):
//
//	plan, budget --> a load: warm up each system, alternating slices, delete topics --> result file --> pages, picture
//	             +-> cases: each beside the figure that it is compared with ----------+
//
// In the rows of sharing (compare_sharing*.go), a small application runs beside a neighbour, on the machine's disk or on the model volumes
// of perf/volume. Two controls (controls.go) tell a stall of the machine from one of the broker.
//
// The survey (survey*.go) sends a few loads to one broker, or to brokers that run elsewhere, and names the limit of each.
//
// The gate (gate*.go) runs a short comparison with the previous release, and checks the counts of a short profile.
//
// All four modes have one type of row (workload.go). A contender is a row on one system, and gets a trial in each round (trial.go).
//
// Results of one row are compared within one run. The table marks rows in which the load generator may have been the
// bottleneck, or in which an acknowledged record was lost.
//
// The suite starts processes and reads counters. The load generator is `millrace bench` or perf/clients, a separate
// process. Only the rows that measure operations, such as those of large consumer groups, have their clients in the suite
// itself. When the suite ends, for whatever reason, it stops every process that it has started, by its process id.
package main
