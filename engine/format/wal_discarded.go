package format

import (
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// discardedNamesMax bounds the logs that one message names.
const discardedNamesMax = 100

// Discarded is what is known of the commits at the end of a WAL that recovery leaves out. Nothing declares them flushed, so they may be
// unfinished, or damaged after their acknowledgement.
type Discarded struct {
	From    map[uint64]int64 // by log id, the first offset of the log's batches
	Unknown bool             // the rows of the first commit cannot be read
}

// Discarded reads the rows of the commits from lsn on, which begin at pos, by their headers or their trailers.
func (v *WALWindow) Discarded(pos int64, salt *[16]byte, generation, lsn uint64) (Discarded, error) {
	d := Discarded{From: make(map[uint64]int64), Unknown: true}
	for at := pos; at+BlockSize <= v.Size; at += BlockSize {
		for _, read := range []func(int64, *[16]byte, uint64) (*Commit, error){v.rowsByHeader, v.rowsByTrailer} {
			c, err := read(at, salt, generation)
			if err != nil {
				return d, err
			}
			if c != nil && c.Head.LSN >= lsn {
				d.add(c.Rows)
				d.Unknown = d.Unknown && c.Head.LSN != lsn
			}
		}
	}
	return d, nil
}

func (d *Discarded) add(rows []Row) {
	for _, r := range rows {
		if from, known := d.From[r.LogID]; (r.Kind == RecordAppend || r.Kind == RecordWhole || r.Kind == RecordInPlace) && (!known || r.Base < from) {
			d.From[r.LogID] = r.Base
		}
	}
}

// rowsByHeader returns the head and the rows of the commit that begins with the block at, or nil.
func (v *WALWindow) rowsByHeader(at int64, salt *[16]byte, generation uint64) (*Commit, error) {
	h, problem, err := v.Peek(at)
	if err != nil || problem != CommitOK || h.Generation != generation {
		return nil, err
	}
	b, err := v.Get(at, int(h.Size))
	if err != nil || h.CheckHeader(b, salt, at, generation) != CommitOK {
		return nil, err
	}
	c := &Commit{Head: h}
	c.ReadRows(b[CommitHeaderBytes:])
	return c, nil
}

// rowsByTrailer returns the head and the rows of the commit that ends with the block at, or nil.
func (v *WALWindow) rowsByTrailer(at int64, salt *[16]byte, generation uint64) (*Commit, error) {
	b, err := v.Get(at, BlockSize)
	if err != nil {
		return nil, err
	}
	t, le := b[BlockSize-TrailerBytes:], binary.LittleEndian
	pos, end := int64(le.Uint64(t[40:])), at+BlockSize
	if le.Uint64(t) != TrailerMagic || le.Uint64(t[16:]) != generation || pos < BlockSize || pos > at || pos%BlockSize != 0 || end-pos > MaxCommitBytes {
		return nil, nil
	}
	if b, err = v.Get(pos, int(end-pos)); err != nil {
		return nil, err
	}
	h, rowsAt, problem := ParseTrailer(b, salt, end, generation)
	if problem != CommitOK {
		return nil, nil
	}
	c := &Commit{Head: h}
	c.ReadRows(b[rowsAt:])
	return c, nil
}

// Describe says which records are discarded and what that means. It returns "" if the commits have none. name returns the partition of a
// log, or "".
func (d Discarded) Describe(name func(logID uint64) string) string {
	var logs []string
	for _, id := range slices.Sorted(maps.Keys(d.From))[:min(len(d.From), discardedNamesMax)] {
		partition := name(id)
		if partition == "" {
			partition = fmt.Sprint("log ", id)
		}
		logs = append(logs, fmt.Sprintf("%s from offset %d", partition, d.From[id]))
	}
	if more := len(d.From) - len(logs); more > 0 {
		logs = append(logs, fmt.Sprintf("%d more partitions", more))
	}
	if d.Unknown {
		logs = append(logs, "partitions that cannot be identified")
	}
	if len(logs) == 0 {
		return ""
	}
	return "records of " + strings.Join(logs, ", ") + ". If a power failure has interrupted their write, they were never flushed. " +
		"Otherwise the disk may have damaged acknowledged records"
}
