package engine

import (
	"errors"
	"fmt"
	"io"
	"os"

	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/engine/internal/renew"
	"millrace/engine/internal/segments"
)

// Version 0.2.0 wrote large batches straight into their segment, and the WAL got an in-place record that says where they are. Recovery
// copies such batches into the ring as if they had been in the WAL (format.Commit.Inline), and the mover writes them to other files.
//
// Invariant: no byte of a file that an in-place record may still need is changed, and the file is not deleted: see Segment.KeepBlocks and
// Segment.HoldFor.

// inPlaceFiles finds and reads the segments to which in-place records point.
type inPlaceFiles struct {
	r    *recovery
	logs map[uint64]map[uint64]*segments.Segment // by log id and generation: what is in the log's folder
	open map[*segments.Segment]disk.File
	buf  []byte // of the newest commit
}

// inPlaceOpenMax bounds the files that recovery keeps open for in-place batches.
const inPlaceOpenMax = 64

var errNoSegment = errors.New("the segment is missing")

// needed reports whether replay may need the batch of an in-place record: the checkpoint does not cover it. It gives the same answer
// whenever it is asked.
func (x *inPlaceFiles) needed(row *format.Row) bool {
	covered, known := x.r.covered[row.LogID]
	return row.Seq > covered && (known || x.r.logs[row.LogID] != nil)
}

// inline puts the in-place batches of a commit into its payload. The result is valid until the next call, unless it is to be kept.
func (x *inPlaceFiles) inline(c *format.Commit, keep bool) (*format.Commit, error) {
	if !c.HasInPlace() {
		return c, nil
	}
	var failed error
	read := func(row *format.Row, p format.InPlace, dst []byte) error {
		err := x.read(row, p, dst)
		if err != nil && !isMissing(err) && !errors.Is(err, errNoSegment) && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
			failed = errors.Join(failed, err) // says nothing of the batch
		}
		return err
	}
	buf := x.buf
	if keep {
		buf = nil
	}
	out := c.Inline(buf, x.needed, read)
	if !keep && len(out.Mem) > len(x.buf) {
		x.buf = out.Mem[:cap(out.Mem)]
	}
	return out, failed
}

// read reads the part of a batch that lies in its segment. From then on the file is kept as it is, until the checkpoint covers the record.
func (x *inPlaceFiles) read(row *format.Row, p format.InPlace, dst []byte) error {
	g, err := x.segment(x.r.logs[row.LogID], p.Generation)
	if err != nil {
		return err
	}
	g.HoldFor(row.Seq)
	if len(dst) == 0 {
		return nil
	}
	f, err := x.file(g)
	if err != nil {
		return err
	}
	if err := format.ReadFull(f, dst, p.Pos); err != nil {
		return err
	}
	g.KeepBlocks(p.End())
	return nil
}

// segment returns the segment with the given generation: one of the log's, or else a file that is deleted once the checkpoint covers
// what needs it.
func (x *inPlaceFiles) segment(l *Log, generation uint64) (*segments.Segment, error) {
	if l == nil {
		return nil, errNoSegment
	}
	found := x.logs[l.id]
	if found == nil {
		var err error
		if found, err = l.stable.InFolder(); err != nil {
			return nil, err
		}
		x.logs[l.id] = found
	}
	g := found[generation]
	if g == nil {
		return nil, errNoSegment
	}
	return g, nil
}

func (x *inPlaceFiles) file(g *segments.Segment) (disk.File, error) {
	if f := x.open[g]; f != nil {
		return f, nil
	}
	if len(x.open) >= inPlaceOpenMax {
		x.close()
	}
	f, err := x.r.s.e.fs.OpenFile(g.Path(), os.O_RDONLY, 0)
	if err != nil {
		return nil, err
	}
	x.open[g] = f
	return f, nil
}

func (x *inPlaceFiles) close() {
	for g, f := range x.open {
		_ = f.Close()
		delete(x.open, g)
	}
}

// renew writes the blocks of the commit's in-place batches again, in their places. See renewTail.
func (x *inPlaceFiles) renew(c *format.Commit) error {
	for i := range c.Rows {
		row := &c.Rows[i]
		if row.Kind != format.RecordInPlace || !x.needed(row) {
			continue
		}
		p, _, _ := format.ParseInPlace(c.Payload(row))
		g, err := x.segment(x.r.logs[row.LogID], p.Generation)
		if err != nil {
			return fmt.Errorf("engine: commit %d: %w", c.Head.LSN, err)
		}
		from, to := p.Pos&^(format.BlockSize-1), p.End()&^(format.BlockSize-1)
		if from == to {
			continue
		}
		f, err := x.r.s.e.openDirect(g.Path(), os.O_RDWR)
		if err != nil {
			return err
		}
		if err := errors.Join(renew.Range(f, from, to), f.Close()); err != nil {
			return err
		}
	}
	return nil
}
