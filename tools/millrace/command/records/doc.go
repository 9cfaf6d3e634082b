// Package records has millrace produce and millrace consume.
package records
