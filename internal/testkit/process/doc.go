// Package process runs brokers and other programs as separate processes, for tests and benchmarks. A Child is one run of a
// program. A Process is a broker, which can be started, checked, stopped, killed and started again, and a Group has those of
// a cluster. The kernel kills them when the calling process dies.
package process
