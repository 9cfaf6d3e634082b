// Package route carries the messages between coordinators and the leaders of partitions, on one broker or between brokers:
//
//	partition leader, group coordinator ---> transaction coordinator   is this partition part of the transaction?
//	transaction coordinator ---> partition leader, group coordinator   the marker that ends a transaction
//	partition leader ---> group coordinator                            load or save the state of a share group
//	group coordinator ---> partition leader                            the high watermark, for the lag of a share group
//
// The package has no clock, goroutine or network of its own, so the simulation runs the same code as a broker.
//
// Lock order: a transaction coordinator's lock, then a group coordinator's.
package route
