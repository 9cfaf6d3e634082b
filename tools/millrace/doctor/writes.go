package doctor

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"millrace/engine/disk"
)

// writesCheck writes a file in each way that the broker does, and reads it back.
func writesCheck(o Options) []Finding {
	name, remove, err := scratch(o.DataDir)
	if err != nil {
		return []Finding{o.unwritable(err)}
	}
	defer remove()
	f, err := disk.OS().OpenFile(name, os.O_RDWR|disk.Direct, 0o600)
	if err != nil {
		return []Finding{bad("data", fmt.Sprintf("direct writes (O_DIRECT) are refused: %v", err), "use a directory on ext4 or XFS, on a disk with blocks of 512 or 4096 bytes")}
	}
	defer func() { _ = f.Close() }() // the file is removed
	backend, err := tryWrites(f, o.IO)
	if err != nil {
		return []Finding{bad("data", err.Error(), "read the kernel log; use a directory on ext4 or XFS")}
	}
	findings := []Finding{good("data", "direct writes work, aligned to %d bytes: a commit (%s) and a segment were written and read back", f.PartRules().Length, backend)}
	if err := tryKeeping(f); err != nil {
		findings = append(findings, weak("data", fmt.Sprintf("large batches will be written twice: %v", err), "use ext4 or XFS"))
	}
	return findings
}

// commitBytes is the size of the trial commit.
const commitBytes = 64 << 10

// tryWrites writes a commit through a queue and then a piece of a segment, whose parts are aligned only to sectors. It returns the
// name of the queue's backend.
func tryWrites(f disk.File, mode disk.Mode) (backend string, err error) {
	ring := disk.AlignedAlloc(4 * commitBytes)
	for i := range ring {
		ring[i] = byte(i ^ i>>8 ^ i>>16)
	}
	if backend, err = writeCommit(f, mode, ring[:commitBytes]); err != nil {
		return "", fmt.Errorf("a write to the WAL fails: %w", err)
	}
	parts := [][]byte{ring[:disk.SectorSize], ring[commitBytes+3*disk.SectorSize:][:2*commitBytes-disk.SectorSize]}
	want := slices.Concat(ring[:commitBytes], parts[0], parts[1])
	if err := errors.Join(new(disk.PartWriter).Write(f, parts, commitBytes), f.Fdatasync()); err != nil {
		return "", fmt.Errorf("a write to a segment fails: %w", err)
	}
	got, err := os.ReadFile(f.Name()) // through the page cache, as for consumers
	if err != nil {
		return "", err
	}
	if !bytes.Equal(got, want) {
		return "", errors.New("a read returns other bytes than were written")
	}
	return backend, nil
}

// commitTimeout is how long the trial commit may take.
const commitTimeout = time.Minute

func writeCommit(f disk.File, mode disk.Mode, commit []byte) (backend string, err error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	q, _, err := disk.NewQueue(mode, 1) // uringCheck reports the warning
	if err != nil {
		return "", err
	}
	if err := errors.Join(q.Write(f, commit, 0, true, 1), q.Submit()); err != nil {
		return "", errors.Join(err, q.Close())
	}
	for began := time.Now(); time.Since(began) < commitTimeout; {
		_, _ = unix.Poll([]unix.PollFd{{Fd: int32(q.EventFD()), Events: unix.POLLIN}}, 100) // Reap tells the outcome
		if done := q.Reap(nil); len(done) > 0 {
			return disk.BackendOf(q), errors.Join(done[0].Err, q.Close())
		}
	}
	return "", fmt.Errorf("the disk has not responded in %v", commitTimeout) // Close would wait for it
}

// tryKeeping does what a kept WAL file needs: it reserves space, and gives the file a second name.
func tryKeeping(f disk.File) error {
	if err := f.Fallocate(0, 1<<20, false); err != nil && !errors.Is(err, syscall.ENOSPC) {
		return err
	}
	if err := os.Link(f.Name(), f.Name()+".link"); err != nil {
		return err
	}
	return os.Remove(f.Name() + ".link")
}
