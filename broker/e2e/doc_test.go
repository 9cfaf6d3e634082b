// Package e2e has the tests that drive whole brokers and clusters from outside, as clients and operators do. A test that needs the
// internals of the shell lies in package broker instead.
package e2e
