// Package testcluster runs brokers in a test's own process, on loopback, and talks to them.
//
//	b, stop := testcluster.StartBroker(t, t.TempDir()) // a standalone broker
//	f := testcluster.StartThree(t)                     // a cluster of the nodes 1, 2 and 3
//	testcluster.ProduceN(t, f.Client(1), "t", 0, 100)
//
// A test changes a broker with functions of its broker.Options, and looks into it through broker.Parts. Brokers and clients end
// with the test, and a helper that meets an error ends the test.
//
// There are three ways to talk to a broker: Client is franz-go with its retries, Caller sends requests of an exact version,
// and Conn sends bytes.
//
// The package imports package broker, so a test below broker/ that uses it is an external test (package name_test).
package testcluster
