// Package recordlog keeps the records of a coordinator in a partition of an internal topic.
//
// A Log is the coordinator.Log of a partition that this broker leads: it builds the batches and appends them with acks=all,
// and reads them back after a change of leadership. It has no lock and no state of its own.
package recordlog
