// Package lint has the rules for the source tree that no compiler checks: which package may import which, and what a file
// must not contain. They are normal tests, so `go test ./...` checks them.
package lint
