// Package must ends a test on an error that the test does not expect.
package must
