package audit

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strconv"
)

// appendNumbered appends the lines of an entry, each with its number as the last field.
func (e entry) appendNumbered(out []byte) []byte {
	seq := e.seq
	for line := range bytes.Lines(e.text) {
		out = append(append(out, line[:len(line)-len("}\n")]...), `,"seq":`...)
		out = append(strconv.AppendInt(out, seq, 10), "}\n"...)
		seq++
	}
	return out
}

// The last seqBytes of the reserve are a line with the highest number that was given out. That line is no JSON, so a release
// without numbers skips it.
const (
	seqFormat = "seq %019d\n"
	seqBytes  = len("seq \n") + 19
)

// storedSeq returns the number of storeSeq in the content of the reserve, or 0.
func storedSeq(text []byte) (seq int64) {
	if len(text) >= reserveBytes {
		_, _ = fmt.Sscanf(string(text[reserveBytes-seqBytes:]), "seq %d", &seq) // a new reserve has no number
	}
	return seq
}

// storeSeq stores a number, unless a higher one is stored. Without flush only a power failure can undo that. After an error
// the next call tries again.
func (v *reserve) storeSeq(seq int64, flush bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.size < reserveBytes || seq <= v.seq && !flush {
		return
	}
	f, err := os.OpenFile(v.path, os.O_WRONLY, 0)
	if err != nil {
		return
	}
	seq = max(seq, v.seq)
	if _, err = f.WriteAt(fmt.Appendf(nil, seqFormat, seq), int64(reserveBytes-seqBytes)); err == nil && flush {
		err = f.Sync()
	}
	if errors.Join(err, f.Close()) == nil {
		v.seq = seq
	}
}

// storeSeq stores the number of the newest line, written or not, so that lines which are lost with the process leave a gap.
func (t *Trail) storeSeq(flush bool) {
	t.mu.Lock()
	seq := t.seq
	t.mu.Unlock()
	t.reserve.storeSeq(seq, flush)
}

// tailBytes is how much of a file's end lastSeq reads.
const tailBytes = 256 << 10

// lastSeq returns the number of a node's last whole line in the file, or 0 if it finds none.
func (f *file) lastSeq(node int32) (seq int64) {
	if f.f == nil || !f.regular() {
		return 0
	}
	r, err := os.Open(f.path)
	if err != nil {
		return 0
	}
	defer func() { _ = r.Close() }() // it was only read
	tail := make([]byte, min(f.info.Size(), tailBytes))
	n, _ := r.ReadAt(tail, f.info.Size()-int64(len(tail)))
	for line := range bytes.Lines(tail[:n]) {
		if l := new(Line); json.Unmarshal(line, l) == nil && l.Node == node {
			seq = l.Seq
		}
	}
	return seq
}
