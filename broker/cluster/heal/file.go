package heal

import (
	"bytes"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"path/filepath"
	"slices"

	"millrace/engine/disk"
)

// The file in the home directory has a line with the checksum of the rest, and a note in JSON. It only says where to look, so a
// missing or damaged one counts as empty.
const (
	fileName     = "damage"
	fileBytesMax = 8 << 20
	// spansMax bounds the spans in the file, and recheckMax those among them that are no findings.
	spansMax   = 20_000
	recheckMax = 1000
)

type note struct {
	Spans []span
	Disks map[string]diskState // by directory id
}

func (h *Healer) filePath() string { return filepath.Join(h.o.Dirs.List()[0].Path(), fileName) }

func checksumOf(text []byte) []byte { return fmt.Appendf(nil, "%08x", crc32.ChecksumIEEE(text)) }

// load reads the file during Open.
func (h *Healer) load() {
	var n note
	content, _ := disk.ReadFile(h.o.FS, h.filePath(), fileBytesMax)
	if sum, text, _ := bytes.Cut(content, []byte("\n")); !bytes.Equal(sum, checksumOf(text)) || json.Unmarshal(text, &n) != nil {
		n = note{}
	}
	for _, s := range n.Spans {
		h.suspicions.push(suspicion{span: s, next: s.From, known: true})
	}
	h.dirty = len(n.Spans) > 0
	for _, dir := range h.o.Dirs.List() {
		if dir.Engine() != nil {
			state := n.Disks[dir.Status().ID]
			state.id = dir.Status().ID
			state.resume(h.o.Now())
			h.disks[dir] = &state
		}
	}
}

// save writes the file if it is out of date. After a failure, as on a full disk, the next change tries again.
func (h *Healer) save() {
	h.mu.Lock()
	dirty := h.dirty
	h.dirty = false
	h.mu.Unlock()
	if !dirty {
		return
	}
	text, err := json.Marshal(h.note())
	if err == nil {
		err = disk.WriteFileAtomic(h.o.FS, h.filePath(), fmt.Appendf(nil, "%s\n%s", checksumOf(text), text))
	}
	if err != nil {
		h.o.Logger.Debug("findings and the place of the background check not saved", "error", err)
	}
}

// note reads suspicions, findings and healed spans in the order in which a span passes through them, so that it misses none.
func (h *Healer) note() note {
	n := note{Spans: h.suspicions.unconfirmed(), Disks: map[string]diskState{}}
	for _, f := range h.current() {
		for _, d := range f.ranges {
			n.Spans = append(n.Spans, span{f.key, d.From, d.To})
		}
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	n.Spans = append(n.Spans[:min(len(n.Spans), spansMax-recheckMax)], h.recheck...)
	for _, state := range h.disks {
		n.Disks[state.id] = *state
	}
	return n
}

// recheckAtStart has the next process verify a span.
func (h *Healer) recheckAtStart(s span) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !slices.Contains(h.recheck, s) {
		h.recheck, h.dirty = append(h.recheck[max(0, len(h.recheck)+1-recheckMax):], s), true
	}
}
