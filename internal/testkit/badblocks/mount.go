package badblocks

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
)

const blockSize = 4096

// Mount is a mounted directory. It is safe for concurrent use.
type Mount struct {
	dir, point string
	root       *node

	mu   sync.Mutex
	bad  map[uint64][]int64 // positions of the bad blocks, by inode number
	held []*os.File         // open, so that no new file gets one of those numbers
}

// New mounts dir at point, which it creates.
func New(dir, point string) (*Mount, error) {
	root, err := fs.NewLoopbackRoot(dir)
	if err = errors.Join(err, os.MkdirAll(point, 0o750)); err != nil {
		return nil, err
	}
	m := &Mount{dir: dir, point: point, bad: map[uint64][]int64{}}
	m.root = &node{root.(*fs.LoopbackNode), m}
	cached := time.Minute
	options := fuse.MountOptions{DirectMountStrict: true, Name: "badblocks", DisableXAttrs: true, DisableSplice: true}
	if _, err := fs.Mount(point, m.root, &fs.Options{MountOptions: options, EntryTimeout: &cached, AttrTimeout: &cached}); err != nil {
		return nil, err
	}
	return m, nil
}

// Break makes the block with a position unreadable, and drops the file from the page cache. name is relative to the directory.
func (m *Mount) Break(name string, pos int64) error {
	f, err := os.Open(filepath.Join(m.dir, name))
	if err != nil {
		return err
	}
	var st syscall.Stat_t
	if err := syscall.Fstat(int(f.Fd()), &st); err != nil {
		return errors.Join(err, f.Close())
	}
	m.mu.Lock()
	m.bad[st.Ino], m.held = append(m.bad[st.Ino], pos/blockSize*blockSize), append(m.held, f)
	m.mu.Unlock()

	inode := m.root.EmbeddedInode()
	for part := range strings.SplitSeq(name, "/") {
		if inode = inode.GetChild(part); inode == nil {
			return nil // the kernel has not seen the file
		}
	}
	if errno := inode.NotifyContent(0, 0); errno != 0 && errno != syscall.ENOENT {
		return fmt.Errorf("drop %s from the page cache: %w", name, errno)
	}
	return nil
}

// Close detaches the mount. The server ends when the kernel has closed the last file, which can be after the end of its process.
func (m *Mount) Close() error {
	err := syscall.Unmount(m.point, syscall.MNT_DETACH)
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, f := range m.held {
		err = errors.Join(err, f.Close())
	}
	return err
}

// node is a file or a folder.
type node struct {
	*fs.LoopbackNode
	m *Mount
}

// WrapChild implements fs.NodeWrapChilder.
func (n *node) WrapChild(_ context.Context, child fs.InodeEmbedder) fs.InodeEmbedder {
	return &node{child.(*fs.LoopbackNode), n.m}
}

// Open drops O_DIRECT, because the buffers of FUSE are not aligned.
func (n *node) Open(ctx context.Context, flags uint32) (fs.FileHandle, uint32, syscall.Errno) {
	h, out, errno := n.LoopbackNode.Open(ctx, flags&^syscall.O_DIRECT)
	if errno != 0 {
		return nil, 0, errno
	}
	return &file{h.(*fs.LoopbackFile), n.m, n.StableAttr().Ino}, out, 0
}

// Create drops O_DIRECT too.
func (n *node) Create(ctx context.Context, name string, flags, mode uint32, entry *fuse.EntryOut) (*fs.Inode, fs.FileHandle, uint32, syscall.Errno) {
	child, h, out, errno := n.LoopbackNode.Create(ctx, name, flags&^syscall.O_DIRECT, mode, entry)
	if errno != 0 {
		return nil, nil, 0, errno
	}
	return child, &file{h.(*fs.LoopbackFile), n.m, child.StableAttr().Ino}, out, 0
}

// file is an open file.
type file struct {
	*fs.LoopbackFile
	m     *Mount
	inode uint64
}

// PassthroughFd keeps the kernel from reading the file by itself.
func (*file) PassthroughFd() (int, bool) { return 0, false }

// Read fails if the range touches a bad block.
func (f *file) Read(ctx context.Context, dst []byte, pos int64) (fuse.ReadResult, syscall.Errno) {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	if slices.ContainsFunc(f.m.bad[f.inode], func(bad int64) bool { return pos < bad+blockSize && bad < pos+int64(len(dst)) }) {
		return nil, syscall.EIO
	}
	return f.LoopbackFile.Read(ctx, dst, pos)
}

// Write mends the bad blocks that it covers.
func (f *file) Write(ctx context.Context, data []byte, pos int64) (uint32, syscall.Errno) {
	f.m.mu.Lock()
	f.m.bad[f.inode] = slices.DeleteFunc(f.m.bad[f.inode], func(bad int64) bool { return pos <= bad && bad+blockSize <= pos+int64(len(data)) })
	f.m.mu.Unlock()
	return f.LoopbackFile.Write(ctx, data, pos)
}
