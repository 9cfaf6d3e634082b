package engine

import (
	"errors"

	"millrace/engine/format"
	"millrace/engine/internal/segments"
)

// Errors of appends and reads. The request cannot be served, now or ever; nothing is damaged.
var (
	// ErrBusy means that the tail ring or the WAL is full: the device is behind. Retry after Shard.OnRoom.
	ErrBusy = errors.New("engine: no room in the commit buffers")
	// ErrGapUnconfirmed means that a batch may follow records that the log has lost. The producer must send it again.
	ErrGapUnconfirmed = errors.New("engine: the batch follows records that may have been lost; send it again")
	// ErrDiskFull means that the filesystem has no room for more data. Reads are still served.
	ErrDiskFull = errors.New("engine: disk full")
	// ErrTooManyProducers means that the log takes no batch of this producer for now; see ProducerMemory.
	ErrTooManyProducers = errors.New("engine: no memory for more producers")
	// ErrFailed means that a write or flush failed: the data directory accepts no writes until it is reopened.
	ErrFailed = errors.New("engine: data directory failed")
	// ErrQuarantined means that damage was found that this log may be part of.
	ErrQuarantined = errors.New("engine: log is quarantined")
	// ErrDropped means that the log was deleted.
	ErrDropped = errors.New("engine: log was dropped")
	// ErrClosed means that the engine is closing.
	ErrClosed = errors.New("engine: closed")
	// ErrStaleEpoch means that the caller's leader epoch is older than the log's.
	ErrStaleEpoch = errors.New("engine: stale leader epoch")
	// ErrTooLarge means that a batch is larger than MaxBatchBytes.
	ErrTooLarge = errors.New("engine: batch too large")
	// ErrNotContiguous means that given offsets do not continue the log.
	ErrNotContiguous = errors.New("engine: offsets do not continue the log")
	// ErrOffsetOutOfRange means that the offset is below the log start or above the end.
	ErrOffsetOutOfRange = errors.New("engine: offset out of range")
	// ErrNotLocal means that the offset is below the local start of a tiered log: the store has its record.
	ErrNotLocal = errors.New("engine: the records are only in the object store")
	// ErrWouldBlock means that the read needs a file: repeat it with MayBlock off the event loops.
	ErrWouldBlock = segments.ErrWouldBlock
	// ErrExists means that a log of this topic id and partition is there already.
	ErrExists = errors.New("engine: log exists")
)

// CorruptionError means that bytes on disk are not what was written. No read passes over damage in silence.
type CorruptionError = format.CorruptionError
