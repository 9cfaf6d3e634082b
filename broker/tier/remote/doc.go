// Package remote lets partitions read their records in the object store: it implements replica.Store with a reader.Reader.
// It has no state of its own, and any goroutine may call it.
package remote
