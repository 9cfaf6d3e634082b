// Package testkit has no code. Its folders are the helpers that tests share, which the broker's binary does not link.
// docs/internals/testing.md says which one to use for what.
package testkit
