package offline

import (
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"

	"millrace/engine/batch"
	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/engine/producer"
)

const (
	// appendedSegmentBytes is the size from which rescued batches go to another segment.
	appendedSegmentBytes = 1 << 30
	// coordinatorEpochsTried is how far above the last known one a damaged marker's coordinator epoch is looked for.
	coordinatorEpochsTried = 256
)

// appender adds rescued batches to the entry of a log, in new segments. These are strays until a checkpoint has the entry.
type appender struct {
	r         *repair
	e         *format.LogEntry
	dir       string
	producers *producer.State // nil if there are none
	w         *segmentCopy    // nil between two segments
}

// appendRescued makes the batches of a rescue durable, and updates the log's entry. Batches without records replace the lost ones.
func (r *repair) appendRescued(s *rescue, e *format.LogEntry) (err error) {
	if len(s.batches) == 0 {
		return nil
	}
	a := &appender{r: r, e: e, dir: r.x.path(format.LogsName, s.st.dir)}
	defer func() {
		if a.w != nil {
			_ = a.w.f.Close() // after an error
		}
	}()
	if e.Producers != nil {
		if a.producers, err = producer.Decode(e.Producers); err != nil {
			return err
		}
	}
	if err := disk.MkdirAllDurable(r.x.fs, a.dir, disk.DirPerm); err != nil {
		return err
	}
	if err := a.sealActive(); err != nil {
		return err
	}
	for _, b := range s.batches {
		if err := a.addRescued(b); err != nil {
			return err
		}
	}
	if err := a.endSegment(); err != nil {
		return err
	}
	e.Seq, e.Epoch, e.Start = s.seq, max(e.Epoch, s.epoch), min(s.start, e.End)
	e.HW = max(e.HW, e.Start)
	e.SetLocal(e.Local, e.Run)
	e.Epochs.TruncateFromStart(e.Start)
	if a.producers != nil {
		e.Producers = a.producers.AppendTo(nil)
	}
	return errors.Join(e.Check(), r.x.fs.SyncDir(a.dir))
}

// sealActive writes the tail of the active segment to its file, into a block that no checkpoint names.
func (a *appender) sealActive() error {
	e := a.e
	if e.Active == nil {
		return nil
	}
	g := &e.Segments[len(e.Segments)-1]
	f, err := a.r.x.fs.OpenFile(filepath.Join(a.dir, g.FileName("log")), os.O_WRONLY|os.O_CREATE, disk.FilePerm)
	if err != nil {
		return err
	}
	w := segmentCopy{g: *g, f: f, buf: e.Tail, at: e.Written}
	g.Sealed, g.HasFile = true, true
	e.Written, e.Tail, e.Active, e.Indexed = 0, nil, nil, 0
	return errors.Join(w.finish(), f.Close(), a.r.remove(filepath.Join(a.dir, g.FileName("index"))))
}

func (a *appender) addRescued(b rescuedBatch) error {
	if b.lostFrom < b.Base {
		a.reportOpenTransactions(b.lostFrom)
		if err := a.add(batch.BuildEmpty(max(b.lostFrom, b.Base-math.MaxInt32), b.Base, b.LeaderEpoch)); err != nil {
			return err
		}
	}
	if b.spans == nil {
		return a.add(a.substitute(b.walRecord))
	}
	raw, err := b.read(a.r.x)
	if err != nil {
		return err
	}
	return a.add(raw)
}

// read returns the record's batch.
func (k *walRecord) read(x *inspector) (raw []byte, _ error) {
	for _, span := range k.spans {
		part, err := x.readSpan(span)
		if err != nil {
			return nil, err
		}
		raw = append(raw, part...)
	}
	return raw, nil
}

// readSpan reads bytes of a file. Those that are unreadable or cut off are zeros.
func (x *inspector) readSpan(s walSpan) ([]byte, error) {
	f, err := x.fs.OpenFile(s.path, os.O_RDONLY, 0)
	if err != nil {
		return nil, err
	}
	b := make([]byte, s.length)
	return b, errors.Join(format.ReadFull(format.NewLenientReader(f, s.pos+int64(s.length), nil), b, s.pos), f.Close())
}

// substitute returns the batch that takes the place of a damaged one. A marker has so few unknown fields that the checksum in its
// row finds them.
func (a *appender) substitute(k *walRecord) []byte {
	if k.IsControl() {
		for _, p := range a.openTransactions() {
			for i := range 4 * (max(0, p.CoordinatorEpoch) + coordinatorEpochsTried) {
				kind := [2]batch.Marker{batch.Abort, batch.Commit}[i%2]
				b := batch.BuildMarker(k.Base, k.LeaderEpoch, p.ProducerID, p.ProducerEpoch+int16(i/2%2), k.MaxTime, kind, i/4)
				if h, err := batch.ParseHeader(b); err == nil && h.CRC == k.CRC {
					return b
				}
			}
		}
		a.reportOpenTransactions(k.Base)
	}
	return batch.BuildEmpty(k.Base, k.next(), k.LeaderEpoch)
}

func (a *appender) openTransactions() (open []producer.Entry) {
	if a.producers == nil {
		return nil
	}
	for _, p := range a.producers.Entries() {
		if p.TxnStartOffset >= 0 {
			open = append(open, p)
		}
	}
	return open
}

// reportOpenTransactions names the transactions whose marker may be lost at an offset.
func (a *appender) reportOpenTransactions(offset int64) {
	for _, p := range a.openTransactions() {
		a.r.did("left the transaction of producer %d open that begins at offset %d of %s-%d: if its marker is lost at offset %d, "+
			"it ends like the producer's next one, or hangs (see: millrace txn)", p.ProducerID, p.TxnStartOffset, a.e.Topic, a.e.Partition, offset)
	}
}

func (a *appender) add(raw []byte) error {
	h, err := batch.Validate(raw)
	if err != nil {
		return fmt.Errorf("a batch was intact, and is not when it is read again: %w", err)
	}
	if a.w != nil && (a.w.g.Size >= appendedSegmentBytes || h.NextOffset()-a.w.g.Base > math.MaxInt32) {
		if err := a.endSegment(); err != nil {
			return err
		}
	}
	if a.w == nil {
		if err := a.beginSegment(h.BaseOffset); err != nil {
			return err
		}
	}
	a.producers = applyCommitted(a.e, a.producers, raw, &h)
	return a.w.add(raw, &h)
}

// applyCommitted adds the effects of a batch that will not be truncated to an entry, and returns the producers.
func applyCommitted(e *format.LogEntry, p *producer.State, raw []byte, h *batch.Header) *producer.State {
	e.End, e.Epoch = h.NextOffset(), max(e.Epoch, h.LeaderEpoch)
	if p = format.ApplyBatch(raw, h, p, &e.Epochs, &e.Aborted); p != nil && h.IsControl() {
		p.Settle(e.End)
	}
	return p
}

func (a *appender) beginSegment(base int64) error {
	generation, err := a.r.nextGeneration(a.dir, a.r.x.meta.FirstGeneration())
	if err != nil {
		return err
	}
	g := format.SegmentEntry{Base: base, Next: base, Generation: generation, MaxTime: -1, MaxBase: -1, Sealed: true, HasFile: true}
	f, err := a.r.x.fs.OpenFile(filepath.Join(a.dir, g.FileName("log")), os.O_WRONLY|os.O_CREATE|os.O_EXCL, disk.FilePerm)
	if err == nil {
		a.w = &segmentCopy{g: g, f: f}
	}
	return err
}

func (a *appender) endSegment() error {
	w := a.w
	w.g.Created = max(a.r.x.meta.ClockMillis, w.g.MaxTime)
	a.w, a.e.Segments = nil, append(a.e.Segments, w.g)
	return errors.Join(w.finish(), w.f.Close())
}
