package doctor

import (
	"testing"
	"time"

	"millrace/engine/disk"
	"millrace/internal/testkit/must"
)

// backlogFile records the most bytes that one flush had to write.
type backlogFile struct {
	disk.File
	unflushed, most int
}

func (f *backlogFile) WriteAt(p []byte, _ int64) (int, error) {
	f.unflushed += len(p)
	f.most = max(f.most, f.unflushed)
	return len(p), nil
}

func (f *backlogFile) Fdatasync() error {
	f.unflushed = 0
	return nil
}

func TestTheFlushMeasurementQueuesLittleOnASlowDisk(t *testing.T) {
	const tolerable = 6e6 / 20 // 50 ms on a disk of 6 MB/s
	for left, want := range map[time.Duration]int64{time.Hour: flushFileBytes, 0: fillPiece} {
		f := new(backlogFile)
		if size := must.Get(fill(f, time.Now().Add(left))); size != want || f.most > tolerable || f.unflushed > 0 {
			t.Errorf("with %v left: the file has %d bytes, and one flush wrote %d", left, size, f.most)
		}
	}
}
