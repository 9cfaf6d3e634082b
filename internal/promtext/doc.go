// Package promtext writes metrics in Prometheus' text format, for all parts of the broker. It has no state, and it ignores
// write errors, which mean that the client has disconnected.
package promtext
