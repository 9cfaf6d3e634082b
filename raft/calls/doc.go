// Package calls has the table of all calls on the cluster port, and the one way to serve and to make them.
//
// An Entry of the table fixes a call's number and encodings. The part that owns the call gives the Entry its Go types by declaring a
// Method, beside those types in its messages.go. docs/internals/cluster-protocol.md describes each call, and how to add one.
//
// Nodes of different releases call each other. So an Entry never changes, and a field of a message is never renamed or removed.
//
// A Method is immutable, and safe for concurrent use.
package calls
