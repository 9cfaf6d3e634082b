package powercut

import (
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"
)

// A power loss keeps or loses a block as a whole, or tears it between two sectors. A sector is never torn.
const (
	blockSize  = 4096
	sectorSize = 512
)

// cache is a disk with a volatile write cache in front of an image file.
type cache struct {
	mu      sync.Mutex
	image   *os.File
	size    int64
	pending map[int64]*cachedBlock // by block number; written and not flushed
	cut     bool                   // the power is off: every access fails
	faults  Faults
}

// cachedBlock is a block with the sectors that were written since the last flush.
type cachedBlock struct {
	data    [blockSize]byte
	written uint8 // bit s is set if sector s was written
}

// Faults make a powered disk fail. The zero value has no faults.
type Faults struct {
	FsyncErr   syscall.Errno // flushes fail, and the blocks that they should cover stay volatile
	FsyncDelay time.Duration
	// LieFsync makes flushes report success without flushing, for tests that must fail.
	LieFsync bool
}

func (c *cache) read(p []byte, off int64) (int, syscall.Errno) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.cut:
		return 0, syscall.EIO
	case off >= c.size:
		return 0, 0
	}
	p = p[:min(int64(len(p)), c.size-off)]
	if _, err := c.image.ReadAt(p, off); err != nil && err != io.EOF {
		return 0, syscall.EIO
	}
	for number := off / blockSize; number*blockSize < off+int64(len(p)); number++ {
		b := c.pending[number]
		if b == nil {
			continue
		}
		for s := range blockSize / sectorSize {
			if b.written&(1<<s) == 0 {
				continue
			}
			overlay(p, off, b.data[s*sectorSize:(s+1)*sectorSize], number*blockSize+int64(s)*sectorSize)
		}
	}
	return len(p), 0
}

// overlay copies the part of src that overlaps dst. dstOff and srcOff are their offsets on the disk.
func overlay(dst []byte, dstOff int64, src []byte, srcOff int64) {
	from := max(dstOff, srcOff)
	to := min(dstOff+int64(len(dst)), srcOff+int64(len(src)))
	if from < to {
		copy(dst[from-dstOff:to-dstOff], src[from-srcOff:])
	}
}

func (c *cache) write(p []byte, off int64) (int, syscall.Errno) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.cut:
		return 0, syscall.EIO
	case off%sectorSize != 0 || len(p)%sectorSize != 0 || off+int64(len(p)) > c.size:
		// A block device writes whole sectors within its size.
		return 0, syscall.EINVAL
	}
	for done := 0; done < len(p); done += sectorSize {
		at := off + int64(done)
		b := c.pending[at/blockSize]
		if b == nil {
			b = &cachedBlock{}
			c.pending[at/blockSize] = b
		}
		within := at % blockSize
		copy(b.data[within:within+sectorSize], p[done:])
		b.written |= 1 << (within / sectorSize)
	}
	return len(p), 0
}

func (c *cache) fsync() syscall.Errno {
	c.mu.Lock()
	delay := c.faults.FsyncDelay
	c.mu.Unlock()
	time.Sleep(delay)
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.cut:
		return syscall.EIO
	case c.faults.FsyncErr != 0:
		return c.faults.FsyncErr
	case c.faults.LieFsync:
		return 0
	}
	for number, b := range c.pending {
		if err := c.store(number, b); err != nil {
			return syscall.EIO
		}
	}
	clear(c.pending)
	return 0
}

// store writes the changed sectors of b to the image, adjacent ones together.
func (c *cache) store(number int64, b *cachedBlock) error {
	for s := 0; s < blockSize/sectorSize; {
		if b.written&(1<<s) == 0 {
			s++
			continue
		}
		end := s
		for end < blockSize/sectorSize && b.written&(1<<end) != 0 {
			end++
		}
		if _, err := c.image.WriteAt(b.data[s*sectorSize:end*sectorSize], number*blockSize+int64(s)*sectorSize); err != nil {
			return fmt.Errorf("write the image: %w", err)
		}
		s = end
	}
	return nil
}

// powerOff decides which blocks of the volatile cache survive. keep is the probability that a block is kept, tear the
// probability that a kept one is torn.
func (c *cache) powerOff(rng *rand.Rand, keep, tear float64) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.cut {
		return nil
	}
	c.cut = true
	if c.faults.FsyncErr != 0 || c.faults.LieFsync {
		// The filesystem orders its writes by flushes. Without working flushes, a part of its later writes may be an
		// inconsistent filesystem, while the state at the last real flush is consistent.
		keep = 0
	}
	for _, number := range slices.Sorted(maps.Keys(c.pending)) { // in order, so that a seed gives the same result
		if rng.Float64() >= keep {
			continue
		}
		b := c.pending[number]
		if rng.Float64() < tear {
			b.written &= uint8(rng.Uint32())
		}
		if err := c.store(number, b); err != nil {
			return err
		}
	}
	clear(c.pending)
	return nil
}

// powerOn empties the cache and accepts accesses again.
func (c *cache) powerOn() {
	c.mu.Lock()
	defer c.mu.Unlock()
	clear(c.pending)
	c.cut, c.faults = false, Faults{}
}
