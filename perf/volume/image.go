package main

import (
	"context"
	"fmt"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// imageName is the only file of the FUSE server.
const imageName = "image"

// image is the file behind the loop device. The file system above it orders transfers that overlap, so data needs no lock.
type image struct {
	fs.Inode
	data  []byte
	queue *queue
}

// newImage allocates all memory at once, because a page fault during a transfer would add to its latency.
func newImage(bytes int, q *queue) (*image, error) {
	data, err := unix.Mmap(-1, 0, bytes, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANONYMOUS)
	if err != nil {
		return nil, fmt.Errorf("allocate the volume: %w", err)
	}
	_ = unix.Madvise(data, unix.MADV_HUGEPAGE) // small pages only take longer
	for i := 0; i < len(data); i += unix.Getpagesize() {
		data[i] = 0
	}
	return &image{data: data, queue: q}, nil
}

// serve mounts a folder with the image. Without asynchronous direct I/O, the loop device would have one transfer in flight.
func (m *image) serve(dir string) (*fuse.Server, error) {
	root := &fs.Inode{}
	return fs.Mount(dir, root, &fs.Options{
		MountOptions: fuse.MountOptions{DirectMountStrict: true, MaxWrite: 1 << 20, MaxBackground: 256, ExtraCapabilities: fuse.CAP_ASYNC_DIO},
		OnAdd: func(ctx context.Context) {
			root.AddChild(imageName, root.NewPersistentInode(ctx, m, fs.StableAttr{}), false)
		},
	})
}

// transfer waits for the queue, and returns the part of the range that lies in the image. It sleeps in the kernel, because Go's timers
// can be a millisecond late.
func (m *image) transfer(offset int64, bytes int) []byte {
	done := m.queue.accept(time.Now(), bytes)
	for left := time.Until(done); left > 0; left = time.Until(done) {
		pause := unix.NsecToTimespec(left.Nanoseconds())
		_ = unix.Nanosleep(&pause, nil) // the loop continues after a signal
	}
	rest := m.data[min(offset, int64(len(m.data))):]
	return rest[:min(bytes, len(rest))]
}

func (m *image) Getattr(_ context.Context, _ fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	out.Mode, out.Size = 0o600, uint64(len(m.data))
	return fs.OK
}

func (m *image) Open(context.Context, uint32) (fs.FileHandle, uint32, syscall.Errno) {
	return nil, fuse.FOPEN_DIRECT_IO | fuse.FOPEN_PARALLEL_DIRECT_WRITES, fs.OK
}

func (m *image) Read(_ context.Context, _ fs.FileHandle, into []byte, offset int64) (fuse.ReadResult, syscall.Errno) {
	return fuse.ReadResultData(m.transfer(offset, len(into))), fs.OK
}

func (m *image) Write(_ context.Context, _ fs.FileHandle, from []byte, offset int64) (uint32, syscall.Errno) {
	return uint32(copy(m.transfer(offset, len(from)), from)), fs.OK
}

// Fsync has nothing to do, because the volume has no volatile cache.
func (m *image) Fsync(context.Context, fs.FileHandle, uint32) syscall.Errno { return fs.OK }
