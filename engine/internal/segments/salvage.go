package segments

import (
	"sort"

	"millrace/engine/disk"
	"millrace/engine/format"
)

// Salvage writes what the sources have of the segment's damaged ranges to its salvage file, unless that has as much already. The
// ranges must ascend. It leaves out the batches of transactions, whose markers may be lost. It takes the write lock for a moment.
func (g *Segment) Salvage(ranges []Damage, sources []Source) error {
	r, err := g.judgedSnapshot()
	if err != nil {
		return err
	}
	defer r.Close()
	x := salvaging{splicing: splicing{Splice: &Splice{Sources: sources}, r: r, next: g.base}}
	for _, d := range ranges {
		x.collect(max(d.From, x.next), min(d.To, r.next))
	}
	if x.count == 0 {
		return nil
	}
	g.salvaged.Store(true)
	fsys := g.list.store.o.FS
	if x.count <= len(format.ReadSalvage(fsys, g.Path())) {
		return nil
	}
	content := format.EncodeSalvage(x.batches)
	return g.list.inFolder(func() error { return disk.WriteFileAtomic(fsys, g.Path()+format.SalvageSuffix, content) })
}

// salvaging is one call of Salvage.
type salvaging struct {
	splicing
	batches []byte
	count   int
}

// collect adds the batches that the sources have of [from, to).
func (x *salvaging) collect(from, to int64) {
	for from < to {
		b, headers, _ := x.fetch(from, to)
		if len(headers) == 0 {
			from = x.nextAvailable(from, to)
		}
		for _, h := range headers {
			if len(x.batches)+h.Size() > format.SalvageBytesMax {
				return
			}
			if h.NumRecords > 0 && !h.IsTransactional() {
				x.batches, x.count = append(x.batches, b[:h.Size()]...), x.count+1
			}
			b, from, x.next = b[h.Size():], h.NextOffset(), h.NextOffset()
		}
	}
}

// nextAvailable returns an offset behind a missing one at which the sources go on, or to. It doubles its steps, so it may miss a short
// intact run between two damaged ones.
func (x *salvaging) nextAvailable(missing, to int64) int64 {
	available := func(ahead int) bool {
		_, headers, _ := x.fetch(missing+1+int64(ahead), to)
		return len(headers) > 0
	}
	for step := int64(1); missing+1 < to; missing, step = missing+step, 2*step {
		if step = min(step, to-1-missing); available(int(step - 1)) {
			return missing + 1 + int64(sort.Search(int(step-1), available))
		}
	}
	return to
}
