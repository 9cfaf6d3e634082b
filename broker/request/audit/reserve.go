package audit

import (
	"bytes"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"syscall"
)

// ReserveName is the file, beside the directory PendingName, that takes pending changes while the disk has no room for
// new files. Without it an operator could not make the deletions that free a full disk.
const ReserveName = "audit-reserve"

const (
	// reserveBytes is the size of that file.
	reserveBytes = 1 << 20
	// beginBytes is how far new changes may fill it. The rest takes the results of those that are in progress.
	beginBytes = reserveBytes / 8 * 7
	// hurriedBytes is how far hurried changes may fill it, so that clients cannot crowd out an operator's deletions.
	hurriedBytes = reserveBytes / 2
)

// reserve is the file ReserveName. It has a line of JSON for each record, at its end the number of the trail's newest line,
// and line feeds everywhere else. It is overwritten in place, which needs no new blocks.
type reserve struct {
	path string

	mu    sync.Mutex        // guards the file and what follows; only Change.mu may be held before it
	size  int               // bytes of the file that are flushed
	lines map[string][]span // by the Request of their records
	seq   int64             // see storeSeq
}

// span is the position of a line in the reserve.
type span struct{ start, end int }

func isFull(err error) bool { return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) }

func blank(n int) []byte { return bytes.Repeat([]byte{'\n'}, n) }

// load returns the records that an earlier process has left. It skips a line that a power failure has torn: that change
// had not begun, has an earlier record, or is in the trail. After an error the reserve stays unused.
func (v *reserve) load() (records []record, err error) {
	text, err := os.ReadFile(v.path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	v.lines, v.seq = map[string][]span{}, storedSeq(text)
	for line := range bytes.Lines(text) {
		if len(line) > 1 {
			if r := new(record); json.Unmarshal(line, r) == nil {
				records, v.lines[r.Request] = append(records, *r), append(v.lines[r.Request], span{v.size, v.size + len(line)})
			}
		}
		v.size += len(line)
	}
	return records, nil
}

// grow gives the file its whole size, if the disk has room for that.
func (v *reserve) grow() {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.lines != nil && v.size < reserveBytes && v.write(blank(reserveBytes-v.size), v.size) == nil && syncDir(filepath.Dir(v.path)) == nil {
		v.size = reserveBytes
	}
}

// store writes a record behind all others, and then erases the earlier one of its request. The record must end
// within the first limit bytes.
func (v *reserve) store(r *record, limit int) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	start, line := 0, append(bytes.TrimSpace(marshal(r)), '\n')
	for _, spans := range v.lines {
		start = max(start, spans[len(spans)-1].end)
	}
	if start+len(line) > min(v.size-seqBytes, limit) {
		return &fs.PathError{Op: "write", Path: v.path, Err: syscall.ENOSPC}
	}
	if err := v.write(line, start); err != nil {
		return err
	}
	v.erase(r.Request)
	v.lines[r.Request] = []span{{start, start + len(line)}}
	return nil
}

// remove erases the record of a request, if the reserve has one.
func (v *reserve) remove(request string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.erase(request)
}

// erase is remove with mu held.
func (v *reserve) erase(request string) {
	for _, s := range v.lines[request] {
		_ = v.write(blank(s.end-s.start), s.start) // otherwise the next start may repeat the record's lines
	}
	delete(v.lines, request)
}

// write overwrites a part of the file, and flushes it.
func (v *reserve) write(text []byte, at int) error {
	f, err := os.OpenFile(v.path, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(text, int64(at))
	return errors.Join(err, f.Sync(), f.Close())
}
