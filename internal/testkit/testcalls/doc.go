// Package testcalls holds the calls of the cluster port to the bytes that the previous release has sent, so that its nodes can run beside this
// version's. The tests are in the calls_test.go of each package that defines messages. A test of raft/calls fails for a call without a record.
//
// A record is the file testdata/RELEASE/METHOD-NAME.txt. Its first line is the message in hex, and each further line is a field with
// its value. A call whose request is empty has only a response. Records are never edited, and are deleted once their release is older
// than the previous one. This command adds those of a release, or, for one package, those of a new call:
//
//	TEST_RECORD_CALLS=$PWD/internal/testkit/testcalls/testdata/RELEASE go test -run TestCallsOfReleases ./broker/... ./raft/...
package testcalls
