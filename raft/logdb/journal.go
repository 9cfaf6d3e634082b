package logdb

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"millrace/engine/disk"
)

const (
	journalName = "journal"
	// maxJournalBytes is the size from which Open refuses a journal. The store rewrites it long before.
	maxJournalBytes = 2 << 30
	reserveBytes    = 512 * blockSize
	rewritePayload  = 1 << 20
	// aheadBytes is how many zeros the file gets after its last frame. A frame that overwrites them is flushed in one round trip to
	// the disk. One that extends the file needs three, which on a slow disk is about the election timeout.
	aheadBytes = 64 * blockSize
	// extentTreeBytes is allowed for the blocks of a file that hold no data.
	extentTreeBytes = 64 << 10
)

// ErrDamaged is wrapped by every CorruptionError. Acknowledged entries may be missing, so this replica must not start
// from this directory.
var ErrDamaged = errors.New("raft log is damaged")

// CorruptionError says where and why a file is damaged.
type CorruptionError struct {
	File   string
	Pos    int64
	Reason string
}

func (e *CorruptionError) Error() string {
	return fmt.Sprintf("%v: %s at byte %d: %s", ErrDamaged, e.File, e.Pos, e.Reason)
}

// Unwrap makes errors.Is(err, ErrDamaged) true.
func (e *CorruptionError) Unwrap() error { return ErrDamaged }

// journal is one open file. Invariant: at most one frame is not durable, because append flushes it before it returns.
// This lets replay tell a torn last frame from damage.
type journal struct {
	fs     disk.FS
	path   string
	file   disk.File
	header fileHeader
	seed   uint32

	nextSeq  uint64
	synced   uint64 // sequence of the last durable frame
	markSlot int    // which slot has the newest mark; the next one goes to the other
	pos      int64  // offset of the next frame
	size     int64  // of the file, which has zeros from pos on
	reserved int64  // space is allocated up to this offset
	buf      []byte
}

// replayed is the result of reading a journal.
type replayed struct {
	header   fileHeader
	state    *state
	nextSeq  uint64
	markSlot int
	size     int64 // of the file
	end      int64 // of the last good frame
	cut      int64 // length of the torn last frame, which is ignored; zeros at the end of the file do not count
}

// replayJournal interprets the bytes of a journal file. An ordinary crash can only leave a bad frame after the last
// durable one, with no valid frame after it. Everything else is reported as damage.
func replayJournal(path string, b []byte) (*replayed, error) {
	damaged := func(pos int, format string, args ...any) error {
		return &CorruptionError{File: path, Pos: int64(pos), Reason: fmt.Sprintf(format, args...)}
	}
	h, err := parseFileHeader(b)
	if err != nil {
		return nil, damaged(0, "%v", err)
	}
	seed := h.seed()
	last, slot, ok := newestMark(b, h.markSlots(), seed)
	if !ok {
		// Only one mark is written at a time, so a crash leaves the other one readable.
		return nil, damaged(int(h.markSlots()[0]), "both marks are unreadable")
	}
	if m, _, _ := newestMark(b, markSectors, seed); m.syncedSeq > last.syncedSeq {
		last = m // a version up to 0.8.0 has continued the file
	}
	r := &replayed{header: h, state: newState(), nextSeq: h.firstSeq, markSlot: slot, size: int64(len(b))}
	pos := frameOffset
	if !h.packed {
		// The frame of the marks has nothing to replay, and a garbled mark breaks its checksum.
		pos, r.nextSeq = markFrameEnd, r.nextSeq+1
	}
	for pos < len(b) {
		f, ok := parseFrame(b[pos:], seed)
		if !ok {
			break
		}
		if f.seq != r.nextSeq || f.synced+1 != f.seq {
			return nil, damaged(pos, "frame %d (flushed %d) where frame %d belongs", f.seq, f.synced, r.nextSeq)
		}
		if err := r.state.replay(f.payload); err != nil {
			return nil, damaged(pos, "frame %d: %v", f.seq, err)
		}
		r.nextSeq++
		pos += f.size()
	}
	if r.nextSeq <= last.syncedSeq {
		return nil, damaged(pos, "frame %d is unreadable, frames up to %d had been flushed", r.nextSeq, last.syncedSeq)
	}
	if uint64(pos) < last.end {
		return nil, damaged(pos, "the journal ends before byte %d, which had been flushed", last.end)
	}
	for at := pos + sectorSize; at+frameHeaderSize <= len(b); at += sectorSize {
		if f, ok := parseFrame(b[at:], seed); ok {
			return nil, damaged(pos, "frame %d is unreadable, frame %d behind it is not", r.nextSeq, f.seq)
		}
	}
	r.end, r.cut = int64(pos), int64(len(bytes.TrimRight(b[min(pos, len(b)):], "\x00")))
	return r, nil
}

// writeJournal writes the state to a new file and durably replaces the old one. Every open and every compaction calls
// it. So no journal continues after a torn frame, and data that was replayed from the page cache after a kill is
// flushed before anything relies on it.
func writeJournal(fsys disk.FS, path string, h fileHeader, s *state) (_ *journal, err error) {
	j := &journal{
		fs: fsys, path: path, header: h, seed: h.seed(),
		nextSeq: h.firstSeq, synced: h.firstSeq - 1, pos: frameOffset,
	}
	temp := j.path + ".new" // see sealName
	defer func() {
		if err != nil && j.file != nil {
			_ = j.file.Close()
			_ = fsys.Remove(temp)
		}
	}()
	j.file, err = fsys.OpenFile(temp, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o644)
	if err != nil {
		return nil, err
	}
	disk.OverwriteInPlace(j.file) // frames overwrite zeros, and marks earlier marks
	if err := j.reserve(frameOffset); err != nil {
		return nil, err
	}
	payloads := s.records(rewritePayload)
	if !h.packed {
		payloads = slices.Insert(payloads, 0, markFramePayload())
	}
	for _, payload := range payloads {
		if err := j.write(payload); err != nil {
			return nil, err
		}
		j.synced = j.nextSeq
		j.nextSeq++
	}
	if err := j.reserve(j.pos); err != nil {
		return nil, err
	}
	if err := j.writeAhead(); err != nil {
		return nil, err
	}
	for range 2 {
		if err := j.writeMark(); err != nil {
			return nil, err
		}
	}
	m := j.mark().encode(j.seed, sectorSize)
	head := slices.Concat(h.append(nil), m, m)
	if _, err := j.file.WriteAt(head, headerOffset); err != nil {
		return nil, err
	}
	if err := j.file.Fdatasync(); err != nil {
		return nil, err
	}
	if err := fsys.Rename(temp, j.path); err != nil {
		return nil, err
	}
	if err := fsys.SyncDir(filepath.Dir(path)); err != nil {
		return nil, &directoryError{err}
	}
	return j, nil
}

// directoryError is a failure after the rename. It is unknown which of the two files a restart would find, so nothing
// may be acknowledged any more.
type directoryError struct{ err error }

func (e *directoryError) Error() string { return e.err.Error() }
func (e *directoryError) Unwrap() error { return e.err }

// continueJournal continues an existing file after its last good frame, when there is no space for a new file. It
// flushes everything that was replayed first.
func continueJournal(fsys disk.FS, dir string, r *replayed) (*journal, error) {
	path := filepath.Join(dir, journalName)
	file, err := fsys.OpenFile(path, os.O_RDWR, 0o644)
	if err != nil {
		return nil, err
	}
	j := &journal{
		fs: fsys, path: path, file: file, header: r.header, seed: r.header.seed(),
		nextSeq: r.nextSeq, synced: r.nextSeq - 1, markSlot: r.markSlot, pos: r.end, size: r.size,
	}
	if r.cut > 0 {
		if err := file.Truncate(j.pos); err != nil {
			return nil, errors.Join(err, file.Close())
		}
		j.size = j.pos
	}
	if err := file.Fdatasync(); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	if err := j.writeMark(); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	// A full XFS refuses fallocate even for a range that the file has, so room cannot find the reserved space that way.
	if info, err := fsys.Stat(path); err == nil && disk.OnXFS(path) {
		j.reserved = info.Allocated - extentTreeBytes
	}
	return j, nil
}

// room reserves space, so that writing a frame with this payload cannot fail half way for lack of it.
func (j *journal) room(payload int) error {
	end := j.header.frameEnd(j.pos, payload)
	if end <= j.reserved {
		return nil
	}
	err := j.reserve(end)
	if isNoSpace(err) {
		// There is no space to reserve ahead. The frame alone may fit, or a continued file may still have reserved
		// space.
		err = j.file.Fallocate(j.pos, end-j.pos, true)
	}
	if isNoSpace(err) {
		return err
	}
	j.reserved = max(j.reserved, end) // without fallocate in the filesystem the write itself reports a lack of space
	return nil
}

// reserve allocates space up to end and reserveBytes more, so that a few hundred small commands fit when the disk is
// full. A restart needs two.
func (j *journal) reserve(end int64) error {
	end += reserveBytes
	err := j.file.Fallocate(j.pos, end-j.pos, true)
	switch {
	case err == nil:
		j.reserved = end
	case !isNoSpace(err):
		err = nil
	}
	return err
}

// append makes one frame durable.
func (j *journal) append(payload []byte) error {
	if err := j.write(payload); err != nil {
		return err
	}
	if err := j.writeAhead(); err != nil {
		return err
	}
	if err := j.file.Fdatasync(); err != nil {
		return err
	}
	j.synced = j.nextSeq
	j.nextSeq++
	return j.writeMark()
}

func (j *journal) mark() mark { return mark{syncedSeq: j.synced, end: uint64(j.pos)} }

// writeMark writes the mark of the last frame to the page cache, in place of the older one.
func (j *journal) writeMark() error {
	j.markSlot = 1 - j.markSlot
	_, err := j.file.WriteAt(j.mark().encode(j.seed, j.header.unit()), j.header.markSlots()[j.markSlot])
	return err
}

// write writes a frame to the page cache and advances pos.
func (j *journal) write(payload []byte) error {
	payload = padded(payload, j.header.frameEnd(j.pos, len(payload))-j.pos-int64(frameSize(len(payload))))
	if len(payload) > maxFramePayload {
		return fmt.Errorf("frame of %d bytes, at most %d", len(payload), maxFramePayload)
	}
	f := frame{seq: j.nextSeq, synced: j.synced, payload: payload}
	j.buf = f.append(j.buf[:0], j.seed)
	if _, err := j.file.WriteAt(j.buf, j.pos); err != nil {
		return err
	}
	j.pos += int64(len(j.buf))
	if cap(j.buf) > 1<<20 {
		j.buf = nil
	}
	return nil
}

// writeAhead extends the file with zeros once the frames have reached its end. It uses only reserved space.
func (j *journal) writeAhead() error {
	if j.pos < j.size {
		return nil
	}
	j.size = max(j.pos, min(j.pos+aheadBytes, j.reserved&^(j.header.unit()-1)))
	if j.size == j.pos {
		return nil
	}
	_, err := j.file.WriteAt(make([]byte, j.size-j.pos), j.pos)
	if isNoSpace(err) {
		return nil // the frames do not depend on the zeros
	}
	return err
}
