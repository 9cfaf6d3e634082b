// Command kafkatests runs Apache Kafka's own integration tests against Millrace.
//
// Kafka publishes its tests as jars on Maven Central. They ask for a cluster, which Kafka starts inside the JVM. The
// classes in java/cluster come before Kafka's on the class path and start Millrace processes instead. No file of Kafka's
// is part of this project: Maven fetches the jars into its usual place, and without Maven, a JDK or a network the command
// says so and ends with 0. The tests come from more than one release (releases.go), and each JVM has the jars of one.
//
// expected.txt has a line for each test, sorted: the test, one word, and a reason. The words are
//
//	pass       passes; "short" behind it means that the short run has it. Of a method that runs several times, that is
//	           all invocations or the first
//	internals  needs objects of Kafka's broker, or a quorum apart from the brokers
//	missing    needs a feature that Millrace does not have
//	differs    fails because Millrace does something else on purpose
//	fault      fails, and should not
//
// A test that fails runs again by itself at the end. The command ends with 1 if a test that is expected to pass failed
// both times. It names the tests that pass unexpectedly, those that are not in the list, and those for which the time of
// --limit was too short; --update writes the list, and the numbers in README.md, anew. The last line of output is
// "N passed, M failed".
//
// --only REGEX runs the tests whose line in the list matches behind the name, as "missing KIP-848", and --once leaves out the second attempt.
// --sample runs what CI runs (sample.go). There a test fails if it does not pass at the first attempt, or is not reached.
//
// Tests come to their cluster in one of three ways: by the annotation ClusterTest, by a cluster that they embed, or by a parent
// class, KafkaServerTestHarness. For the last kind, java/cluster/millrace/Harness.java starts the brokers with the listeners, key
// stores, users and authorizer of the test's configuration, and with a listener more, through which the stand-ins for Kafka's
// objects ask. Where a test names its clients with a Java class (principal.builder.class), mapping rules do the same, or a relay
// logs the clients in under that name. Brokers of tests with the annotation may ask for SSL, or for SASL_PLAINTEXT with Kafka's two
// test users.
//
// --decisions N runs no tests: Kafka's StandardAuthorizer and package broker/security/acl decide N times about the same rules and clients
// (java/authorizer). The first difference ends the command with 1, and is printed with its rules.
//
// Tests that Kafka marks with the annotation Flaky do not run, as in Kafka's own builds.
//
// Kafka's clients in these JVMs can connect to nothing but the test's own brokers (java/worker/kafkatests/Fence.java).
//
// Each JVM runs one class after the other and tells the results on a pipe (java/worker). It and its brokers are one
// process group, which is killed when the run is interrupted. If this process is killed itself, the JVM sees the end of
// its input and ends its brokers.
package main
