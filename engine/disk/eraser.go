package disk

import (
	"errors"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"millrace/engine/internal/gate"
)

const (
	// erasePiece is how much of a deleted file is freed at once. With the mount option discard, the filesystem reports every freed
	// block to the device, and commits wait for that: 20 to 50 ms for a piece, 0.3 s for a gigabyte at once. It is a multiple of
	// the page cache's largest folio: cutting one zeroes its rest, which may be on its way to a consumer.
	erasePiece = 32 << 20
	// erasing is how many deleted files may wait for Run. Their space is freed at once if the process ends.
	erasing = 4
	// eraseRetry is the time between two checks whether a file is still read.
	eraseRetry = 100 * time.Millisecond
)

// ErrErasing means that enough files wait for their erasure: try again later.
var ErrErasing = errors.New("disk: other files are being erased")

// Eraser deletes large files without making commits and reads wait for the device.
type Eraser struct {
	// Lane is passed by each piece that Run frees. It must be set before Run.
	Lane gate.Lane

	files chan File // deleted files whose space is not freed yet
}

// NewEraser returns an Eraser. The caller must run its Run.
func NewEraser() *Eraser { return &Eraser{files: make(chan File, erasing)} }

// Remove deletes the name of a file. Run frees the space of a large one once no other descriptor has it open; small
// files are freed at once. With ErrErasing the file is unchanged. Safe for concurrent use.
func (e *Eraser) Remove(fsys FS, name string) error {
	info, err := fsys.Stat(name)
	if err != nil || info.Size <= erasePiece {
		return fsys.Remove(name)
	}
	if len(e.files) == cap(e.files) {
		return ErrErasing
	}
	f, err := fsys.OpenFile(name, os.O_WRONLY, 0)
	if err != nil {
		return fsys.Remove(name)
	}
	if err := fsys.Remove(name); err != nil || f.Fd() == NoFD || IsLinked(f) { // another name keeps the space
		return errors.Join(err, f.Close())
	}
	select {
	case e.files <- f:
		return nil
	default: // another caller took the last place
		return f.Close()
	}
}

// IsLinked reports whether an open file still has a name. It returns true if the kernel does not say.
func IsLinked(f File) bool {
	var st unix.Stat_t
	return unix.Fstat(int(f.Fd()), &st) != nil || st.Nlink > 0
}

// Close frees at once the files that Run has not begun with. Run must have ended.
func (e *Eraser) Close() {
	for len(e.files) > 0 {
		_ = (<-e.files).Close()
	}
}

// Run frees the space of the files that Remove has deleted, until quit is closed. It blocks.
func (e *Eraser) Run(quit <-chan struct{}) {
	var files []File
	rest := time.NewTimer(0) // how long a thread rests, not what time it is
	defer rest.Stop()
	for {
		select {
		case <-quit:
			for _, f := range files {
				_ = f.Close()
			}
			return
		case f := <-e.files:
			files = append(files, f)
		case <-rest.C:
		}
		files = slices.DeleteFunc(files, func(f File) bool {
			alone, err := isAlone(f)
			if alone {
				erase(f, e.Lane, quit)
			}
			if alone || err != nil {
				_ = f.Close()
			}
			return alone || err != nil
		})
		if len(files) > 0 {
			rest.Reset(eraseRetry)
		}
	}
}

// isAlone reports whether no other descriptor has the file open: only then the kernel grants a write lease (fcntl(2)).
func isAlone(f File) (bool, error) {
	_, err := unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_WRLCK)
	if err == unix.EAGAIN {
		return false, nil
	}
	if err == nil {
		_, err = unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_UNLCK)
	}
	return err == nil, err
}

// erase shortens the file piece by piece.
func erase(f File, lane gate.Lane, quit <-chan struct{}) {
	size, err := f.Size()
	for err == nil && size > erasePiece {
		size = (size - 1) / erasePiece * erasePiece
		pass := lane.Enter(gate.Whole)
		err = f.Truncate(size)
		pass.Leave()
		select {
		case <-quit:
			return
		default:
		}
	}
}
