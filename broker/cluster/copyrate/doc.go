// Package copyrate finds the rate at which a node may copy for the controller's moves: one that its producers do not notice, within
// the operator's ceiling. It has no clock, goroutine or lock, so that the simulated cluster runs it too.
package copyrate
