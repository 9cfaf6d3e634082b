// Package testnames replaces the resolver of package dial in tests, so that they ask no name server.
package testnames
