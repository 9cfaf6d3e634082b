// Package jwks loads the public keys for an issuer's tokens from an https address (RFC 7517), and keeps them up to date.
package jwks
