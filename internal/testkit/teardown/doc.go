// Package teardown ends the large fixtures of a test, such as brokers and simulated disks, so that their memory is freed at once.
//
// Package testing keeps every parallel test until the last one has ended, and with it the functions of Cleanup that have run
// already. Whatever those refer to would stay in memory.
package teardown
