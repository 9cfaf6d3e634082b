// Package waltail damages the newest commits in the WAL of a broker that does not run, on a real disk or a simulated one. Recovery
// cannot tell such damage from a write that a crash has interrupted.
package waltail
