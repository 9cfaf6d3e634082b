package engine

import (
	"testing"
	"time"
)

func (r *keptRig) recycledFiles() int {
	files, _ := r.e.shards[0].wal.Recycled()
	return files
}

func TestASmallWALGrowsOnlyForFastLoadsOrManyLogs(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		logs     int
		eachFile time.Duration
		grows    bool
	}{
		{1, 4 * leisurelyFill, false},
		{1, leisurelyFill / 2, true},
		{2 * roundLogsVeryFew, 4 * leisurelyFill, true},
	} {
		r := newKeptRig(t, c.logs, func(o *Options) { o.Keep.BatchBytes = 0 })
		for range 4 * 6 {
			r.write(int(r.o.WALFileBytes) / 4)
			r.rest(c.eachFile / 4)
		}
		if files := r.recycledFiles(); files > 3 != c.grows {
			t.Errorf("%+v: %d WAL files", c, files)
		}
		r.check()
	}
}

// A load that begins on an idle broker is judged by its own rate, and the kept files spare it the zeros of new recycled ones.
func TestABurstAfterIdleTimeIsKeptWithoutNewWALFiles(t *testing.T) {
	t.Parallel()
	r := newKeptRig(t, 2*roundLogsVeryFew)
	r.rest(time.Minute)
	if r.write(int(r.o.WALFileBytes) * 5 / 4); !r.e.shards[0].kept.busy {
		t.Error("the first file of the burst has not made the shard busy")
	}
	r.write(6 * int(r.o.WALFileBytes))
	if files := r.recycledFiles(); files != 3 || r.e.shards[0].wal.Current().Kept() == nil {
		t.Errorf("%d recycled files:\n%s", files, &r.e.shards[0].wal)
	}
	r.check()
}

// With small files a shard is tight soon after it has begun its last free file, so a new file or a round must have begun before that.
func TestAWALOfSmallFilesMakesRoomOneFileSooner(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		slabsEach, files           int64
		leastGrowing, leastAtLimit int
	}{{4, 10, 3, 4}, {16, 8, 2, 3}, {4, 5, 2, 2}} {
		r := newKeptRig(t, 2*roundLogsVeryFew, func(o *Options) {
			o.Keep.BatchBytes, o.WALFileBytes = 0, c.slabsEach*int64(o.CommitBytesMax)
			o.WALBytes = c.files * o.WALFileBytes
		})
		s, growing, atLimit := r.e.shards[0], int(c.files), int(c.files)
		if r.work(); r.recycledFiles() > 3 {
			t.Errorf("%+v: an unused WAL has %d files", c, r.recycledFiles())
		}
		for range 4 * 2 * c.files {
			r.write(int(r.o.WALFileBytes) / 4)
			switch r.work(); {
			case r.recycledFiles() >= int(c.files):
				atLimit = min(atLimit, len(s.wal.Free()))
			case len(s.wal.Full()) > 0:
				growing = min(growing, len(s.wal.Free()))
			}
		}
		if growing != c.leastGrowing || atLimit != c.leastAtLimit {
			t.Errorf("%+v: at least %d files were free while the WAL grew, and %d at its limit", c, growing, atLimit)
		}
		r.check()
	}
}
