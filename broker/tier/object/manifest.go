package object

import (
	"slices"
	"sort"
)

// Entry describes an object.
type Entry struct {
	Name
	End          int64
	Bytes        int64 // of its batches
	MaxTimestamp int64 // -1 if no record has one; not below UploadedBy if only some have one
}

// UploadMillis returns when the object was uploaded, rounded down to a second. The upper half of Random has that time.
func (n Name) UploadMillis() int64 { return int64(n.Random>>32) * 1000 }

// UploadedBy is UploadMillis rounded up, so that no record of the object has arrived later.
func (n Name) UploadedBy() int64 { return n.UploadMillis() + 999 }

// Newest returns the time from which retention.ms counts for the object. The upload stands in for the timestamp of a record without one.
func (e Entry) Newest() int64 {
	if e.MaxTimestamp < 0 {
		return e.UploadedBy()
	}
	return e.MaxTimestamp
}

// Page describes consecutive objects.
type Page struct {
	Holder       Name // the last of them, whose manifest lists them all
	Begin, End   int64
	Bytes        int64
	MaxTimestamp int64 // like that of an Entry
}

// Entry describes the page as if it were one object.
func (p Page) Entry() Entry {
	return Entry{Name: p.Holder, End: p.End, Bytes: p.Bytes, MaxTimestamp: p.MaxTimestamp}
}

// Manifest lists the objects of a partition in ascending order and without gaps: first the pages, then the newest objects.
type Manifest struct {
	Pages   []Page
	Objects []Entry
}

// Begin returns the first offset that the manifest covers. The manifest must not be empty.
func (m Manifest) Begin() int64 {
	if len(m.Pages) > 0 {
		return m.Pages[0].Begin
	}
	return m.Objects[0].Begin
}

// From returns the pages and objects that end above offset.
func (m Manifest) From(offset int64) Manifest {
	return Manifest{
		Pages:   m.Pages[sort.Search(len(m.Pages), func(i int) bool { return m.Pages[i].End > offset }):],
		Objects: m.Objects[sort.Search(len(m.Objects), func(i int) bool { return m.Objects[i].End > offset }):],
	}
}

// next returns the manifest of the object e, which follows those of m. It leaves out what ends at or below start.
func (m Manifest) next(e Entry, start int64, pageObjects int) Manifest {
	m = m.From(start)
	if len(m.Objects) < pageObjects {
		return Manifest{Pages: m.Pages, Objects: append(slices.Clip(m.Objects), e)}
	}
	last := m.Objects[len(m.Objects)-1]
	page := Page{Holder: last.Name, Begin: m.Objects[0].Begin, End: last.End, MaxTimestamp: -1}
	stamped := slices.ContainsFunc(m.Objects, func(o Entry) bool { return o.MaxTimestamp >= 0 })
	for _, o := range m.Objects {
		if page.Bytes += o.Bytes; stamped {
			page.MaxTimestamp = max(page.MaxTimestamp, o.Newest())
		}
	}
	return Manifest{Pages: append(slices.Clip(m.Pages), page), Objects: []Entry{e}}
}

// gapless reports whether the manifest has an object, and each of its lines begins where the previous one ends.
func (m Manifest) gapless() bool {
	if len(m.Objects) == 0 {
		return false
	}
	at := m.Begin()
	for _, p := range m.Pages {
		if p.Begin != at || p.Holder.Begin < at || p.End <= p.Holder.Begin || p.Bytes < 0 {
			return false
		}
		at = p.End
	}
	for _, o := range m.Objects {
		if o.Begin != at || o.End <= at || o.Bytes < 0 {
			return false
		}
		at = o.End
	}
	return m.Begin() >= 0
}
