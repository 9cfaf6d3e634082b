// Package replicas compares the logs in several data directories that are not in use. It checks each directory, and
// requires that all have the same batches, byte for byte, at the same offsets. Replicas compact their logs independently,
// so in compacted topics only the newest record of every key must be the same, at the same offset.
package replicas
