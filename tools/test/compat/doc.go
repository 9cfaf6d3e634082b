// Package compat tests the real binary with third-party Kafka clients: franz-go's own broker tests, sarama, kafka-go,
// librdkafka (Go, Python, kcat), kafka-python, kafkajs, the Java client, Kafka's console tools, Streams, Connect, MirrorMaker,
// Flink and Spring. Those with transactions or the newer kinds of groups also copy a topic on a cluster whose nodes are killed
// (kills_test.go).
//
// It is a separate module, so that its dependencies are not in the broker's go.mod. `make compat` runs it. Each test
// starts a broker with a temporary directory. Missing clients are installed into the user's cache directory. If that
// fails, the test is skipped with the reason.
//
//	MILLRACE_BIN            the binary (default: built from the tree)
//	MILLRACE_COMPAT_BROKER  host:port of a running broker to test instead, such as Apache Kafka
package compat
