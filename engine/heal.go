package engine

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"millrace/engine/batch"
	"millrace/engine/disk"
	"millrace/engine/internal/segments"
	"millrace/engine/internal/window"
)

// Source returns what Log.ReadIntact returns on another replica, or the same from the object store.
type Source = segments.Source

// Errors of Log.Heal.
var (
	// ErrNoIntactCopy means that no source has delivered one of the damaged batches.
	ErrNoIntactCopy = segments.ErrNoIntactCopy
	// ErrCopiesDiffer means that compaction or a repair has left the sources with other batches than those that were lost.
	ErrCopiesDiffer = segments.ErrCopiesDiffer
)

// healPiece is how much Heal handles between two calls of its pace.
const healPiece = 1 << 20

// Heal writes the segment that has an offset anew, takes its damaged batches from the sources, and replaces it as compaction does. The
// sources need not be in sync, because every batch is compared with this log's epochs. After an error the log has the same batches as before,
// and so it has after a crash before the next checkpoint.
//
// Heal reads the segment twice: a rehearsal writes nothing, so that it costs no space to ask again and again for a batch that no source has. It
// calls pace, which may be nil, without locks after about each megabyte. An error of pace ends the work.
func (l *Log) Heal(offset int64, sources []Source, pace func(bytes int) error) error {
	g := l.stable.Locate(offset)
	if g.Segment == nil || g.Base > offset || g.Next <= l.LocalStart() {
		return nil
	}
	h := healing{l: l, g: g.Segment, pace: pace}
	h.splice = segments.Splice{Sources: sources, Start: l.LocalStart(), Compacted: l.config().Compact, Add: h.add}
	damaged, err := h.rehearse()
	if err == nil && damaged {
		err = h.rewrite()
	}
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s has changed during its healing: %w", g.Path(), err)
	}
	return err
}

// Salvage is for the segment at an offset that Heal cannot make whole. It saves what the sources have of its damaged ranges, so that a
// repair gives up only the rest. The log does not change. Compacted segments are left out, because their copies differ.
func (l *Log) Salvage(offset int64, ranges []Damage, sources []Source) error {
	g := l.stable.Locate(offset).Segment
	if g == nil || len(sources) == 0 || l.config().Compact || g.Cleaned() != 0 || l.e.DiskFull() {
		return nil
	}
	return g.Salvage(ranges, sources)
}

// healing is one call of Heal.
type healing struct {
	l       *Log
	g       *segments.Segment
	splice  segments.Splice
	w       *segments.Builder // nil in the rehearsal
	pace    func(bytes int) error
	unpaced int
}

// rehearse finds an order of the sources that restores the segment.
func (h *healing) rehearse() (damaged bool, err error) {
	for tried := 1; ; tried++ {
		sources := h.splice.Sources
		if damaged, err = h.splice.Run(h.g); !errors.Is(err, ErrCopiesDiffer) || tried >= len(sources) {
			return damaged, err
		}
		h.splice.Sources = slices.Concat(sources[1:], sources[:1])
	}
}

func (h *healing) rewrite() error {
	l, e := h.l, h.l.e
	if need, free := h.g.Info().Bytes+e.compactionSlack(l), e.FreeBytes(); free < need {
		return fmt.Errorf("%w: writing %s again needs %d MiB, so free %d MiB", ErrDiskFull, h.g.Path(), mebibytes(need), mebibytes(need-free))
	}
	if err := e.refusal(); err != nil {
		return err
	}
	old, err := sealForCopy(l, h.g)
	if err != nil {
		return h.written(err)
	}
	if h.w, err = l.stable.NewBuilder([]segments.Info{old}, disk.AlignedAlloc(healPiece), window.Compaction); err != nil {
		return err
	}
	if _, err = h.splice.Run(h.g); err == nil {
		err = h.written(h.w.Finish(old.Next, h.g.Cleaned()))
	}
	if err == nil {
		err = swapCopy(l, old, h.w)
	}
	if err != nil {
		h.w.Discard()
	}
	return err
}

func (h *healing) add(b []byte, header *batch.Header) error {
	if h.w != nil {
		if err := h.written(h.w.Add(b, header)); err != nil {
			return err
		}
	}
	if h.unpaced += len(b); h.unpaced < healPiece {
		return nil
	}
	bytes := h.unpaced
	h.unpaced = 0
	if err := h.l.e.refusal(); err != nil || h.pace == nil {
		return err
	}
	return h.pace(bytes)
}

// written fails the data directory if the device has refused a write. It returns err.
func (h *healing) written(err error) error {
	if err != nil && !disk.NoSpace(err) && !errors.Is(err, fs.ErrNotExist) && !errors.As(err, new(*CorruptionError)) && h.l.e.refusal() == nil {
		h.l.e.fail(err)
	}
	return err
}
