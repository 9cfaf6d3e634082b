package checkpoint

import "millrace/engine/format"

// Frame collects the entries that one Append makes durable together. The zero value is empty.
type Frame struct {
	entries  []byte
	features uint64       // that the entries need
	places   []entryPlace // within entries
	ids      []uint64
}

// Add encodes an entry. It keeps no reference to e.
func (f *Frame) Add(e *format.LogEntry) {
	at := len(f.entries)
	f.entries, f.features = e.AppendTo(f.entries), f.features|e.Features()
	f.places = append(f.places, entryPlace{pos: int64(at), length: uint32(len(f.entries) - at), dropped: e.Dropped, dropLSN: e.DropLSN})
	f.ids = append(f.ids, e.LogID)
}

// Size returns the bytes of the entries so far.
func (f *Frame) Size() int { return len(f.entries) }
