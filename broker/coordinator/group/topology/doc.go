// Package topology configures the topology of a streams application for the topics that exist: it determines the partition counts of
// the internal topics, which of them are missing, and the number of tasks. Its functions are pure.
package topology
