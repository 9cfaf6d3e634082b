// Package process runs brokers and other programs as separate processes, for tests and benchmarks. A Child is one run of a
// program. A Process is a broker, which can be started, checked, stopped, killed and started again. The kernel kills both
// when the calling process dies.
package process
