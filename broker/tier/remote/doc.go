// Package remote lets partitions read their records in the object store: it implements replica.Store with a reader.Reader.
// That has no state of its own, and any goroutine may call it. A Wait is the state of one Fetch request that waits for downloads.
package remote
