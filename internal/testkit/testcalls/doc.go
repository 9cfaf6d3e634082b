// Package testcalls holds the calls of the cluster port to the bytes that releases have sent, so that their nodes can run beside this
// version's. The tests are in the calls_test.go of each package that defines messages. A test of raft/calls fails for a call without a record.
//
// A record is the file testdata/RELEASE/METHOD-NAME.txt. Its first line is the message in hex, and each further line is a field with
// its value. A call whose request is empty has only a response. Records are never edited. This command adds those of a release, or,
// for one package, those of a new call:
//
//	TEST_RECORD_CALLS=$PWD/internal/testkit/testcalls/testdata/RELEASE go test -run TestCallsOfReleases ./broker/... ./raft/...
package testcalls
