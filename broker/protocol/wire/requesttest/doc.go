// Package requesttest makes requests for tests.
package requesttest
