package disk

import (
	"errors"
	"io"
	"io/fs"
	"syscall"
)

// Alignment is what direct I/O on this engine's files uses for memory, offset
// and length. Devices often accept 512, but ext4 zeroes and serialises writes
// that do not cover whole filesystem blocks.
const Alignment = 4096

// SectorSize is the smallest logical block of a disk, and so the least that the parts of a WritevAt are multiples of.
const SectorSize = 512

// Direct in the flag argument of FS.OpenFile asks for O_DIRECT. The other flags
// are those of package os.
const Direct = syscall.O_DIRECT

// FilePerm and DirPerm are the permissions with which the files and folders of a data directory are created. Other users
// of the machine get none, whatever the umask is, because they could read records past the ACLs.
const (
	FilePerm fs.FileMode = 0o640
	DirPerm  fs.FileMode = 0o750
)

// NoFD is what File.Fd returns for a file without a kernel descriptor.
const NoFD = ^uintptr(0)

var (
	// ErrLocked means that another process (or handle) holds the lock.
	ErrLocked = errors.New("disk: locked by another process")
	// ErrShortWrite means that the device took fewer bytes than it was given and returned no error. The bytes on the
	// device are undefined.
	ErrShortWrite = errors.New("disk: short write")
	// ErrMisaligned means that a direct read or write was not a multiple of Alignment.
	ErrMisaligned = errors.New("disk: direct I/O not aligned to 4096 bytes")
)

// FS is one filesystem. It is safe for concurrent use. Errors wrap the
// sentinels of io/fs (fs.ErrNotExist, fs.ErrExist) and syscall.Errno.
type FS interface {
	// OpenFile opens name as os.OpenFile does; flag may contain Direct.
	OpenFile(name string, flag int, perm fs.FileMode) (File, error)
	// Rename moves a name, replacing a file already there.
	Rename(from, to string) error
	// Link gives a file another name, which must not exist: a hard link.
	Link(from, to string) error
	// Remove deletes a file or an empty folder.
	Remove(name string) error
	// MkdirAll creates a folder and its missing parents. The new names are
	// durable only after SyncDir of each parent; see MkdirAllDurable.
	MkdirAll(dir string, perm fs.FileMode) error
	// ReadDir returns the names in dir, sorted.
	ReadDir(dir string) ([]string, error)
	// Stat describes name without opening it.
	Stat(name string) (FileInfo, error)
	// SyncDir makes the names in dir durable.
	SyncDir(dir string) error
	// Statfs returns the bytes that this process may still use, and the size of the filesystem that holds dir.
	Statfs(dir string) (free, total int64, err error)
	// Lock creates path when missing and takes an exclusive lock that lives
	// until Close or the death of the process. ErrLocked when it is held.
	Lock(path string) (io.Closer, error)
	// BootID identifies the running kernel. While it stays the same, every completed write is still visible, flushed or not.
	BootID() (string, error)
}

// FileInfo describes a file or a folder.
type FileInfo struct {
	Size      int64
	IsDir     bool
	Allocated int64 // bytes of its blocks on the disk
	Links     int   // its names
}

// Taken is how much of the file's size takes space. Holes take none.
func (i FileInfo) Taken() int64 { return min(i.Size, i.Allocated) }

// File is an open file. It is safe for concurrent use, but overlapping writes are the caller's responsibility. A file
// must not be closed while a Queue has operations on it.
type File interface {
	io.ReaderAt
	// WriteAt writes all of p or returns an error.
	io.WriterAt
	// WritevAt writes the parts one after the other, all of them or an error. With direct I/O, off and the total length
	// must be multiples of Alignment, and PartRules must allow each part; PartWriter sees to that. There may be 1024
	// parts. WritevAt may change the slice, not the bytes.
	WritevAt(parts [][]byte, off int64) error
	// PartRules returns what WritevAt demands of each part.
	PartRules() PartRules
	// Size returns the current length.
	Size() (int64, error)
	// Fdatasync flushes the file's bytes, and the metadata needed to read them
	// back. An error means that unflushed bytes may be lost for good.
	Fdatasync() error
	// Fallocate reserves space. keepSize leaves the length as it is, else the
	// length grows to off+length.
	Fallocate(off, length int64, keepSize bool) error
	// PunchHoles frees the whole blocks within some ranges, which then read as zeros. It is not for a file that sendfile has served,
	// since the kernel zeroes cached pages in place. turn is called now and then, and may wait. The error is EOPNOTSUPP where holes would
	// free nothing.
	PunchHoles(holes []Range, turn func()) error
	// Truncate sets the length. Never call it on a file that is being served.
	Truncate(size int64) error
	// AdviseDontNeed drops clean cached pages of the range (length 0: to the end).
	AdviseDontNeed(off, length int64) error
	// TryLock takes an exclusive flock on the open file. It returns ErrLocked when another open file has it. The lock
	// ends with the last write in flight on this descriptor, even after the death of the process.
	TryLock() error
	// Fd is the file descriptor, or NoFD in a simulation.
	Fd() uintptr
	// Name is the path given to OpenFile.
	Name() string
	io.Closer
}
