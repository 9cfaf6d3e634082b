package replica

import (
	"errors"
	"fmt"

	"millrace/engine"
	"millrace/engine/dirs"
)

// Errors of reads from the store.
var (
	// ErrDownloading: the call needs a download, which has begun. Its wake function is called once, on any goroutine, when
	// the call is worth repeating.
	ErrDownloading = errors.New("the records are being downloaded from the object store")
	// ErrStore: the store should have the records, but an object is missing or damaged.
	ErrStore = errors.New("the records cannot be read from the object store")

	errNoStore = fmt.Errorf("%w: this broker was started without --tier", ErrStore)
)

// Store reads the records that tiered partitions have in the object store (package tier/remote). No method waits for the
// store: it returns ErrDownloading instead. wake may be nil.
type Store interface {
	// Read is like Partition.Read. Without records from r.Offset on, NextOffset is at.End.
	Read(at Stored, r engine.ReadRequest, committedOnly bool, dst []engine.Span, wake func()) ([]engine.Span, Records, error)
	// Search finds the first record at or after a timestamp, MaxTimestamp the first one with the greatest timestamp.
	Search(at Stored, timestamp int64, wake func()) (Found, error)
	MaxTimestamp(at Stored, wake func()) (Found, error)
	// Seed returns the state at the first end of an object that is at least atLeast.
	Seed(at Stored, atLeast int64, wake func()) (*engine.Seed, error)
}

// Records describes the result of Partition.Read.
type Records struct {
	engine.ReadInfo
	// Aborted has the aborted transactions that overlap the records, if the reader asked for committed records only.
	Aborted []engine.AbortedTxn
	// FromStore is set if the records come from the object store.
	FromStore bool
}

// Found is the result of a search by time.
type Found struct {
	OK                bool // there is such a record
	Offset, Timestamp int64
	Epoch             int32
}

// Read reads batches for a consumer, from the log or the store, and appends their spans to dst. The caller must release the
// owners of these spans. r.UpTo must not be above the high watermark, or above the last stable offset if committedOnly is set.
func (p *Partition) Read(r engine.ReadRequest, committedOnly bool, dst []engine.Span) ([]engine.Span, Records, error) {
	return p.ReadOrWake(r, committedOnly, dst, nil)
}

// ReadOrWake is Read for a caller that waits after ErrDownloading.
func (p *Partition) ReadOrWake(r engine.ReadRequest, committedOnly bool, dst []engine.Span, wake func()) ([]engine.Span, Records, error) {
	for {
		spans, found, err := p.readLocal(r, committedOnly, dst)
		if !errors.Is(err, engine.ErrNotLocal) {
			return spans, found, err
		}
		at := p.Stored()
		if err := p.checkStore(at, r.Offset); err != nil {
			return dst, found, err
		}
		spans, found, err = p.set.store.Read(at, r, committedOnly, dst, wake)
		if found.FromStore = true; err != nil || found.Bytes > 0 || found.NextOffset <= r.Offset {
			return spans, found, err
		}
		r.Offset = found.NextOffset // compaction left a hole here before the topic was tiered
	}
}

// Dir returns the data directory of the log.
func (p *Partition) Dir() *dirs.Dir { return p.set.dirs.DirOf(p.log) }

// DirAt returns the directory on whose disk a read at an offset may block. What comes from the store is cached in the home directory.
func (p *Partition) DirAt(offset int64) *dirs.Dir {
	if offset < p.log.LocalStart() {
		return p.set.dirs.List()[0]
	}
	return p.Dir()
}

// readLocal reads from the log.
func (p *Partition) readLocal(r engine.ReadRequest, committedOnly bool, dst []engine.Span) ([]engine.Span, Records, error) {
	log, none := p.Log(), Records{ReadInfo: engine.ReadInfo{NextOffset: r.Offset}}
	if known := p.damage.Load(); known != nil && r.Offset >= log.LocalStart() {
		var err error
		if r.UpTo, err = endBeforeDamage(*known, r.Offset, r.UpTo); err != nil {
			return dst, none, err
		}
	}
	spans, info, err := log.Read(r, dst)
	found := Records{ReadInfo: info}
	if err != nil || !committedOnly || info.Bytes == 0 {
		return spans, found, err
	}
	p.set.betweenReads(p)
	found.Aborted = log.AbortedTxns(r.Offset, info.NextOffset)
	if r.Offset < log.LocalStart() {
		engine.ReleaseSpans(spans[len(dst):]) // the log may have dropped their aborted transactions since the read
		return dst, none, engine.ErrNotLocal
	}
	return spans, found, nil
}

// checkStore returns an error unless the store should have the record at an offset.
func (p *Partition) checkStore(at Stored, offset int64) error {
	switch run := p.log.LocalRun(); {
	case offset < max(at.Start, p.log.LogStartOffset()):
		return engine.ErrOffsetOutOfRange
	case p.set.store == nil:
		return errNoStore
	case run != 0 && run != at.Run:
		return fmt.Errorf("%w: tiering was switched off", ErrStore)
	case offset >= at.End:
		return fmt.Errorf("%w: the metadata has objects only up to offset %d, not for %d", ErrStore, at.End, offset)
	}
	return nil
}

// OffsetForTimestamp finds the first record of both tiers at or after a timestamp. It blocks on the device, but not on the
// store: see ErrDownloading.
func (p *Partition) OffsetForTimestamp(timestamp int64, wake func()) (found Found, err error) {
	for from := int64(0); ; {
		found.Offset, found.Timestamp, found.Epoch, found.OK, err = p.log.OffsetForTimestampFrom(timestamp, from)
		if !errors.Is(err, engine.ErrNotLocal) {
			return found, err
		}
		at, older, err := p.storedOnly()
		if older && err == nil && at.MaxTimestamp >= timestamp {
			found, err = p.set.store.Search(at, timestamp, wake)
		}
		if err != nil || found.OK {
			return found, err
		}
		if from = max(from, at.Start); older {
			from = at.End
		}
	}
}

// MaxTimestampOffset finds the first record of both tiers that has the greatest timestamp, like OffsetForTimestamp.
func (p *Partition) MaxTimestampOffset(wake func()) (local Found, err error) {
	if local.Offset, local.Timestamp, local.Epoch, local.OK, err = p.log.MaxTimestampOffset(); err != nil {
		return local, err
	}
	at, older, err := p.storedOnly() // after the local search, so that it has all records that were dropped before
	if !older || err != nil || local.OK && at.MaxTimestamp < local.Timestamp {
		return local, err
	}
	stored, err := p.set.store.MaxTimestamp(at, wake)
	if err != nil || stored.OK && (!local.OK || stored.Timestamp >= local.Timestamp) {
		return stored, err
	}
	return local, nil
}

// storedOnly reports whether the store has records that the log has dropped, and returns a pointer that leads to all of them.
func (p *Partition) storedOnly() (at Stored, older bool, err error) {
	local := p.log.LocalStart()
	at = p.Stored()
	if err = p.checkStore(at, local-1); errors.Is(err, engine.ErrOffsetOutOfRange) {
		return at, false, nil
	}
	return at, true, err
}
