package recordlog

import (
	"errors"
	"fmt"
	"io"
	"syscall"

	"millrace/broker/coordinator"
	"millrace/engine"
	"millrace/engine/batch"
)

// readBytes is how much is read from a log at a time.
const readBytes = 1 << 20

// Read implements coordinator.Log.
func (l *Log) Read(visit func(r coordinator.Record, offset int64)) error {
	var (
		log   = l.part.Log()
		from  = log.LogStartOffset()
		to    = log.AppendedEnd()
		spans []engine.Span
		buf   []byte
		rd    batch.Reader
	)
	defer rd.Close()
	for from < to {
		var info engine.ReadInfo
		var err error
		spans, info, err = log.Read(engine.ReadRequest{Offset: from, UpTo: to, MaxBytes: readBytes, MinOne: true, MayBlock: true, Checked: true}, spans[:0])
		if errors.Is(err, engine.ErrOffsetOutOfRange) && from < log.LogStartOffset() {
			from = log.LogStartOffset() // retention or compaction has moved it meanwhile
			continue
		}
		if err != nil {
			return err
		}
		if info.Bytes == 0 {
			return nil
		}
		if buf, err = Gather(buf[:0], spans); err != nil {
			return log.Corrupt(from, err)
		}
		for at, b := from, buf; len(b) > 0; {
			h, err := batch.ParseHeader(b)
			if err == nil {
				_, err = batch.Validate(b[:min(h.Size(), len(b))])
			}
			if err != nil {
				return log.Corrupt(at, err)
			}
			if h.IsControl() {
				err = visitMarker(b[:h.Size()], &h, visit)
			} else {
				err = visitBatch(&rd, b[:h.Size()], &h, from, visit)
			}
			if err != nil {
				return fmt.Errorf("batch at offset %d: %w", at, err) // the batch is as it was written, so other replicas have the same one
			}
			at, b = h.NextOffset(), b[h.Size():]
		}
		from = info.NextOffset
	}
	return nil
}

// visitBatch calls visit with the records of a batch from an offset on.
func visitBatch(rd *batch.Reader, raw []byte, h *batch.Header, from int64, visit func(coordinator.Record, int64)) error {
	if err := rd.Reset(raw, batch.NoLimit); err != nil {
		return err
	}
	var producer *coordinator.Producer
	if h.IsTransactional() {
		producer = &coordinator.Producer{ID: h.ProducerID, Epoch: h.ProducerEpoch}
	}
	for {
		r, err := rd.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if offset := rd.Offset(&r); offset >= from {
			visit(coordinator.Record{Key: r.Key, Value: r.Value, Producer: producer, LeaderEpoch: h.LeaderEpoch}, offset)
		}
	}
}

// visitMarker calls visit with the marker in a control batch, unless compaction has removed it or it ends no transaction.
func visitMarker(raw []byte, h *batch.Header, visit func(coordinator.Record, int64)) error {
	if h.NumRecords == 0 {
		return nil
	}
	marker, epoch, err := batch.ParseMarker(raw)
	if err != nil || marker != batch.Commit && marker != batch.Abort {
		return err
	}
	visit(coordinator.Record{
		Producer: &coordinator.Producer{ID: h.ProducerID, Epoch: h.ProducerEpoch}, End: &coordinator.End{Commit: marker == batch.Commit, CoordinatorEpoch: epoch},
		LeaderEpoch: h.LeaderEpoch,
	}, h.BaseOffset)
	return nil
}

// Gather copies spans into one slice and releases them.
func Gather(buf []byte, spans []engine.Span) ([]byte, error) {
	var first error
	for i := range spans {
		s := &spans[i]
		if s.Mem != nil {
			buf = append(buf, s.Mem...)
		} else if first == nil {
			at := len(buf)
			buf = append(buf, make([]byte, s.Len)...)
			first = preadFull(s.FD, buf[at:], s.Pos)
		}
		if s.Owner != nil {
			s.Owner.Release()
		}
	}
	return buf, first
}

func preadFull(fd int, b []byte, pos int64) error {
	for len(b) > 0 {
		n, err := syscall.Pread(fd, b, pos)
		if err == syscall.EINTR {
			continue
		}
		if err != nil {
			return err
		}
		if n == 0 {
			return io.ErrUnexpectedEOF
		}
		b, pos = b[n:], pos+int64(n)
	}
	return nil
}
