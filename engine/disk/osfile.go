package disk

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"sync/atomic"

	"golang.org/x/sys/unix"
)

// osFile is a bare descriptor. An os.File has a finalizer and a poller, but these descriptors are also used by io_uring
// and sendfile.
type osFile struct {
	name   string
	fd     int
	direct bool
	rules  PartRules
	closed atomic.Bool
}

func openOSFile(name string, flag int, perm fs.FileMode) (*osFile, error) {
	fd, err := openRetry(name, flag|unix.O_CLOEXEC, uint32(perm.Perm()))
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: name, Err: err}
	}
	f := &osFile{name: name, fd: fd, direct: flag&Direct != 0, rules: SectorParts}
	if f.direct {
		if f.rules, err = partRules(directAlignment(fd)); err != nil {
			return nil, errors.Join(f.fail("open", err), f.Close())
		}
	}
	return f, nil
}

// directAlignment asks the kernel about direct I/O on a file. After an error the mask is empty.
func directAlignment(fd int) *unix.Statx_t {
	var stx unix.Statx_t
	_ = unix.Statx(fd, "", unix.AT_EMPTY_PATH, unix.STATX_DIOALIGN|unix.STATX_DIO_READ_ALIGN, &stx)
	return &stx
}

// partRules derives the rules from what the kernel says about direct I/O on a file (STATX_DIOALIGN). Before Linux 6.1, and for btrfs,
// it says nothing. OpenZFS reports the size of its records, but demands only whole pages (zfs_setup_direct). Its files have no block
// device, whose blocks could be the reason for such a size. XFS reports its block size for writes to a file that a copy has shared,
// but passes smaller ones through the page cache (xfs_report_dioalign). The disk's own demand is then that for reads.
func partRules(stx *unix.Statx_t) (PartRules, error) {
	address, length, read := int(stx.Dio_mem_align), int(stx.Dio_offset_align), int(stx.Dio_read_offset_align)
	switch {
	case stx.Mask&unix.STATX_DIOALIGN == 0 || address == 0 || length == 0:
		return BlockParts, nil
	case length > Alignment && address <= Alignment && stx.Dev_major == 0:
		return BlockParts, nil
	case length > Alignment && address <= Alignment && read != 0 && read <= Alignment:
		return BlockParts, nil
	case max(address, length) > Alignment:
		return PartRules{}, fmt.Errorf("the disk needs direct writes in blocks of %d bytes, and at most %d are supported", max(address, length), Alignment)
	}
	return PartRules{Address: max(address, SectorSize), Length: max(address, length, SectorSize)}, nil
}

func (f *osFile) PartRules() PartRules { return f.rules }

func (f *osFile) Name() string { return f.name }

func (f *osFile) Fd() uintptr { return uintptr(f.fd) }

func (f *osFile) fail(op string, err error) error {
	return &fs.PathError{Op: op, Path: f.name, Err: err}
}

func (f *osFile) ReadAt(p []byte, off int64) (int, error) {
	done := 0
	for done < len(p) {
		n, err := unix.Pread(f.fd, p[done:], off+int64(done))
		if err == unix.EINTR {
			continue
		}
		if err != nil {
			return done, f.fail("read", err)
		}
		if n == 0 {
			return done, io.EOF
		}
		done += n
		if f.direct && n%Alignment != 0 {
			// A direct read ends unaligned only at the end of the file.
			if done < len(p) {
				return done, io.EOF
			}
		}
	}
	return done, nil
}

func (f *osFile) WriteAt(p []byte, off int64) (int, error) {
	if f.direct && !IsAligned(p, off) {
		return 0, f.fail("write", ErrMisaligned)
	}
	done := 0
	for done < len(p) {
		n, err := unix.Pwrite(f.fd, p[done:], off+int64(done))
		if err == unix.EINTR {
			continue
		}
		if err != nil {
			return done, f.fail("write", err)
		}
		if n == 0 || (f.direct && n%Alignment != 0) {
			return done + n, f.fail("write", ErrShortWrite)
		}
		// A short count is not an error yet: writing the rest returns the reason.
		done += n
	}
	return done, nil
}

func (f *osFile) WritevAt(parts [][]byte, off int64) error {
	size := 0
	for _, p := range parts {
		if size += len(p); f.direct && !f.rules.Allow(p) {
			return f.fail("write", ErrMisaligned)
		}
	}
	if f.direct && (off|int64(size))&(Alignment-1) != 0 {
		return f.fail("write", ErrMisaligned)
	}
	for len(parts) > 0 {
		n, err := unix.Pwritev(f.fd, parts, off)
		if err == unix.EINTR {
			continue
		}
		if err != nil {
			return f.fail("write", err)
		}
		if n == 0 || f.direct && n%f.rules.Length != 0 {
			return f.fail("write", ErrShortWrite)
		}
		off += int64(n) // a short count is not yet an error, as above
		for len(parts) > 0 && n >= len(parts[0]) {
			n -= len(parts[0])
			parts = parts[1:]
		}
		if n > 0 {
			parts[0] = parts[0][n:]
		}
	}
	return nil
}

func (f *osFile) Size() (int64, error) {
	var st unix.Stat_t
	if err := unix.Fstat(f.fd, &st); err != nil {
		return 0, f.fail("stat", err)
	}
	return st.Size, nil
}

func (f *osFile) Fdatasync() error {
	for {
		err := unix.Fdatasync(f.fd)
		if err == unix.EINTR {
			continue
		}
		if err != nil {
			return f.fail("fdatasync", err)
		}
		return nil
	}
}

func (f *osFile) Fallocate(off, length int64, keepSize bool) error {
	var mode uint32
	if keepSize {
		mode = unix.FALLOC_FL_KEEP_SIZE
	}
	return f.fallocate(mode, off, length)
}

func (f *osFile) fallocate(mode uint32, off, length int64) error {
	for {
		err := unix.Fallocate(f.fd, mode, off, length)
		if err == unix.EINTR {
			continue
		}
		if err != nil {
			return f.fail("fallocate", err)
		}
		return nil
	}
}

func (f *osFile) Truncate(size int64) error {
	for {
		err := unix.Ftruncate(f.fd, size)
		if err == unix.EINTR {
			continue
		}
		if err != nil {
			return f.fail("truncate", err)
		}
		return nil
	}
}

func (f *osFile) AdviseDontNeed(off, length int64) error {
	if err := unix.Fadvise(f.fd, off, length, unix.FADV_DONTNEED); err != nil {
		return f.fail("fadvise", err)
	}
	return nil
}

func (f *osFile) TryLock() error {
	err := unix.Flock(f.fd, unix.LOCK_EX|unix.LOCK_NB)
	if err == unix.EWOULDBLOCK {
		return ErrLocked
	}
	if err != nil {
		return f.fail("flock", err)
	}
	return nil
}

func (f *osFile) Close() error {
	if f.closed.Swap(true) {
		return f.fail("close", fs.ErrClosed)
	}
	// close is never retried: on Linux the descriptor is gone also after EINTR.
	if err := unix.Close(f.fd); err != nil && err != unix.EINTR {
		return f.fail("close", err)
	}
	return nil
}
