package segments

import (
	"slices"
	"time"

	"github.com/klauspost/crc32"

	"millrace/engine/batch"
	"millrace/engine/disk"
	"millrace/engine/format"
)

// A read with Request.Verified checks each batch while it brings it into the page cache, from where sendfile then takes it. A segment
// remembers what was verified, so that many consumers pay once. That holds only while the pages stay in the cache (watched.go), and for a
// short time, because another program may have loaded them again. A segment with stubs remembers nothing.

const (
	// verifiedKept is how long a verified range is trusted.
	verifiedKept = 2 * time.Minute
	// verifiedJoined is how much older a range may be than a neighbour that it takes in. Both then have the older time.
	verifiedJoined = 15 * time.Second
	// verifiedMax bounds the ranges of a segment. The oldest is forgotten first.
	verifiedMax = 16
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// verifiedRange is offsets [from, to) of a segment that a read has verified.
type verifiedRange struct {
	from, to int64
	at       time.Time
}

// verifiedRanges has the ranges of a segment, the oldest first.
type verifiedRanges struct{ list []verifiedRange }

// verifiedUntil returns the end of the verified offsets that begin at an offset, which is that offset if there are none.
func (g *Segment) verifiedUntil(offset int64) int64 {
	now := g.list.store.o.Now()
	g.list.mu.Lock()
	defer g.list.mu.Unlock()
	v := g.verified
	if v == nil {
		return offset
	}
	v.list = slices.DeleteFunc(v.list, func(r verifiedRange) bool { return now.Sub(r.at).Abs() > verifiedKept })
	for _, r := range v.list {
		if r.from <= offset && offset < r.to {
			offset = r.to
		}
	}
	return offset
}

// noteChecked records that the Reader has verified a batch at a position of a file. f is nil if it is not all in the file yet.
func (r *Reader) noteChecked(item *format.Item, f *openFile, pos int64) {
	end := pos + int64(item.Size())
	switch n := len(r.checked); {
	case f == nil || f.Fd() == disk.NoFD:
		r.cachedBelow = min(r.cachedBelow, item.BaseOffset)
	case n > 0 && r.checked[n-1].file == f.key && r.checked[n-1].to == pos:
		r.checked[n-1].to = end
	default:
		r.checked = append(r.checked, fileRange{f.key, pos, end})
	}
}

// noteVerified remembers that the batches with the offsets [from, to) are intact, as far as the next reader will get the very same pages.
func (r *Reader) noteVerified(from, to int64) {
	if to = min(to, r.cachedBelow); to <= from || len(r.checked) == 0 || r.kept.First != 0 {
		return
	}
	store := r.g.list.store
	now := store.o.Now()
	if r.g.addVerified(from, to, now); !store.watched.watch(r.g, r.checked, now) {
		r.g.forgetVerified()
	}
}

func (g *Segment) addVerified(from, to int64, now time.Time) {
	g.list.mu.Lock()
	defer g.list.mu.Unlock()
	if g.verified == nil {
		g.verified = new(verifiedRanges)
	}
	v := g.verified
	for i := range v.list {
		if r := &v.list[i]; r.from <= to && from <= r.to && now.Sub(r.at).Abs() < verifiedJoined {
			r.from, r.to = min(r.from, from), max(r.to, to)
			return
		}
	}
	if len(v.list) == verifiedMax {
		v.list = slices.Delete(v.list, 0, 1)
	}
	v.list = append(v.list, verifiedRange{from, to, now})
}

func (g *Segment) forgetVerified() {
	g.list.mu.Lock()
	defer g.list.mu.Unlock()
	g.verified = nil
}

// openFor opens the segment for a read. If the read must verify its batches, so does the Reader. Otherwise it may lower q.UpTo to the
// end of what is verified.
func (g *Segment) openFor(q *Request) (*Reader, error) {
	if !q.MayBlock || !q.Checked && !q.Verified { // without MayBlock the batches are in memory
		return g.openIndexed()
	}
	if until := g.verifiedUntil(q.Offset); !q.Checked && until > q.Offset {
		r, err := g.openIndexed()
		if err != nil {
			return nil, err
		}
		trusted := *q
		if trusted.UpTo = min(q.UpTo, until); r.lookAt(&trusted) && g.verifiedUntil(q.Offset) >= until {
			q.UpTo = trusted.UpTo
			return r, nil
		}
		r.Close()
	}
	r, err := g.OpenJudged()
	if err == nil {
		r.verifies, r.cachedBelow = q.Verified, r.next
	}
	return r, err
}

// lookAt looks at all pages from which a read would send. It returns false if that read would fail, or find only a hole
// below q.UpTo.
func (r *Reader) lookAt(q *Request) bool {
	r.readAhead(q)
	pos, first, err := r.find(q.Offset)
	if err != nil || first.NextOffset() > q.UpTo {
		return false
	}
	r.lookAround(pos, pos+max(first.Bytes(), int64(min(q.MaxBytes, residentMax))))
	return true
}

// checksum verifies the batch that lies in the segment at pos, if the Reader verifies. It reads through the window, which has short
// batches already.
func (r *Reader) checksum(item *format.Item, pos int64) error {
	if !r.verifies || item.IsStub() {
		return nil
	}
	sum := uint32(0)
	for at, end := pos+batch.ChecksumFrom, pos+int64(item.Size()); at < end; {
		b, err := r.window(at, 1)
		if err != nil {
			return err
		}
		b = b[:min(int64(len(b)), end-at)]
		sum, at = crc32.Update(sum, castagnoli, b), at+int64(len(b))
	}
	if sum != item.CRC {
		return r.damaged(pos, batch.ErrCRC.Error())
	}
	if pos+int64(item.Size()) <= r.disk {
		r.noteChecked(item, r.file, pos)
	} else {
		r.noteChecked(item, nil, pos)
	}
	return nil
}
