// Package roles has a broker's decisions about leaderships and ISR memberships that need more than one partition's own state: what
// its heartbeats ask for (status.go), and which replica takes over from an unhealthy one (successors.go).
//
// The functions do not wait for other nodes, so package membership and the simulated cluster both call them.
package roles
