package disk

import (
	"cmp"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"millrace/engine/internal/gate"
)

// gateGroups names the gates of the process.
var gateGroups diskGroups

// GateOf returns the gate of the device that a directory is on. The volumes of a disk share one (Physical). It is nil unless fsys is OS.
func GateOf(fsys FS, dir string) *gate.Gate {
	name := FileSystemID(fsys, dir)
	if name == "" {
		return nil
	}
	if disks := Physical("/sys", dir); len(disks) > 0 {
		name = gateGroups.name(disks)
	}
	return gate.Of(name)
}

// GateStats returns the sum of the states of all gates.
func GateStats() gate.Stats { return gate.Sum() }

// EnableGates turns the gates of all devices of the process on or off.
func EnableGates(on bool) { gate.Enable(on) }

// Loader brings ranges of files with kernel descriptors into the page cache, in pieces that pass a gate. It keeps as many in flight as
// the gate allows. The caller must call Wait before it blocks on anything else.
type Loader struct {
	Lane  gate.Lane
	asked []askedPiece
	err   error
}

type askedPiece struct {
	f       File
	at, end int64
	pass    gate.Pass
}

// Load asks the device for what is missing of [at, end). It may wait for earlier pieces.
func (l *Loader) Load(f File, at, end int64) {
	if at = AlignDown(at); !Evicted(f, at, end) {
		return
	}
	for at < end {
		piece := int64(l.Lane.Piece())
		p := askedPiece{f: f, at: at, end: min(at+piece, end)}
		if at = p.end; p.end-p.at == piece && !Evicted(f, p.at, p.end) {
			continue
		}
		p.pass = l.enter(int(p.end - p.at))
		if missing := missingBytes(f, p.at, p.end); missing < int(p.end-p.at) {
			p.pass, p.end = p.pass.Shrink(missing), missingEnd(f, p.at, p.end)
		}
		Ask(f, p.at, p.end)
		l.asked = append(l.asked, p)
	}
}

// enter returns the pass for the next piece. It gives back those of earlier ones rather than wait with them.
func (l *Loader) enter(bytes int) gate.Pass {
	for len(l.asked) > 0 {
		if pass, ok := l.Lane.TryEnter(bytes); ok {
			return pass
		}
		l.awaitOldest()
	}
	return l.Lane.Enter(bytes)
}

func (l *Loader) awaitOldest() {
	p := l.asked[0]
	l.asked = l.asked[1:]
	l.err = cmp.Or(l.err, Await(p.f, p.at, p.end))
	p.pass.Leave()
}

// Wait waits for all pieces, and returns the first error. io.EOF means that a file ends within its range.
func (l *Loader) Wait() error {
	for len(l.asked) > 0 {
		l.awaitOldest()
	}
	return l.err
}

// WriteGated writes to a file that is not opened for direct I/O. Beside frequent commits it writes the pages back in pieces that pass the
// gate, because the kernel would later write all of them at once. It does not make them durable.
func WriteGated(fsys FS, f File, data []byte) error {
	if _, err := f.WriteAt(data, 0); err != nil {
		return err
	}
	lane := GateOf(fsys, filepath.Dir(f.Name())).Lane(gate.Fetch)
	for at := 0; at < len(data) && !lane.Open(); {
		n := min(lane.Piece(), len(data)-at)
		pass := lane.Enter(n)
		err := unix.SyncFileRange(int(f.Fd()), int64(at), int64(n), unix.SYNC_FILE_RANGE_WRITE_AND_WAIT)
		if pass.Leave(); err == unix.EIO {
			return &os.PathError{Op: "write back", Path: f.Name(), Err: err}
		}
		at += n
	}
	return nil
}
