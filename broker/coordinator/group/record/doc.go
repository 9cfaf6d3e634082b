// Package record encodes and decodes the records of consumer groups (KIP-848), share groups and streams groups in
// __consumer_offsets. It also has the functions for the other records of that topic.
//
// A record's key begins with its Kind. Values must not be modified after they were written or applied to a state.
package record
