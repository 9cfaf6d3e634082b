// Package certwatch reloads the certificates of a running broker, and logs when they are about to expire.
package certwatch
