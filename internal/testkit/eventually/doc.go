// Package eventually lets a test wait for a condition instead of sleeping.
//
// All waits share one generous limit, so that a busy machine makes a test slower and does not make it fail. Inside a
// testing/synctest bubble they pass on the bubble's clock.
package eventually
