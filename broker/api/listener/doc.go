// Package listener opens the listeners for clients, and decides who their clients are.
//
// A Set binds the addresses, loads their certificates and applies the limits of connections. Logins has the SASL
// mechanisms and certificate mappings of each listener, and closes the connections of users that were deleted. The
// SASL exchange itself is a sequence of requests, which package broker dispatches.
package listener
