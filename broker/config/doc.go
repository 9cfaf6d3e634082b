// Package config has the tables of all settings: Kafka's broker and topic settings that Millrace supports, Millrace's
// own, and Kafka's unsupported ones.
//
//	server.properties --Parse--> map --New--> *Broker (immutable snapshots)
//	metadata (raft)   --SetDynamic-------------^    |
//	topic overrides   ----------------------------> Topic, DescribeTopic, EngineConfig
//
// The tables (table_*.go) have one row for each setting, with its type, default, valid values, documentation, and whether
// it can be changed while the broker runs. Supported settings have the same names as in Kafka. unsupported.go has the
// names of Kafka's unsupported settings, with messages for users who set them.
//
// A topic setting has the first value found in:
//
//   - the topic's own overrides
//   - for each of its broker synonyms, in order: the dynamic value of this broker, the cluster-wide dynamic value, the file or
//     command line
//   - the default
//
// This is Kafka's order; retention.go has one exception. synonyms.go refuses the changes that this order would leave without
// effect. DescribeConfigs returns the values of all these sources.
//
// Threads: the tables are read-only. A Broker may be used by any goroutine; SetDynamic swaps one pointer. The package
// does no I/O and has no clock.
package config
