package engine

import (
	"strings"
	"testing"
	"time"

	"millrace/engine/disk/simdisk"
)

const testPause = 4 << 20

func TestShortBatchesAreKeptOnlyWhileCopyingWouldNotKeepUp(t *testing.T) {
	var d demand
	now := writeCounts{at: time.Unix(1, 0)}
	d.observe(now, testPause)
	// run lets a disk copy at a rate, as far as the shard does not keep, and returns whether it keeps in the end.
	run := func(span time.Duration, arriving, copyRate float64) (keeps bool) {
		const step = 250 * time.Millisecond
		for range span / step {
			bytes := arriving * step.Seconds()
			if d.copies {
				bytes = min(arriving, copyRate) * step.Seconds()
				now.written += uint64(bytes)
				now.writing += uint64(bytes / copyRate * 1e9)
			}
			now.at, now.accepted = now.at.Add(step), now.accepted+uint64(bytes)
			now.keepable = now.accepted
			keeps = d.observe(now, testPause)
		}
		return keeps
	}
	for i, step := range []struct {
		time               time.Duration
		arriving, copyRate float64
		want               bool
	}{
		{time.Second, 400e6, 1500e6, true}, // a load begins with keeping
		{time.Minute, 400e6, 1500e6, false},
		{500 * time.Millisecond, 400e6, 100e6, false}, // a hiccup
		{time.Minute + 500*time.Millisecond, 400e6, 1500e6, false},
		{time.Minute, 100e6, 150e6, false},
		{2 * time.Second, 270e6, 150e6, true},
		{time.Minute, 100e6, 150e6, true}, // between the two limits it stays as it is
		{2 * time.Second, 50e6, 150e6, false},
		{time.Minute, 100e6, 150e6, false},
		{2 * time.Second, 270e6, 150e6, true},
		{10 * time.Second, 270e6, 150e6, true},
		{4 * time.Minute, 50e6, 150e6, true}, // a lasting demand is remembered
		{2 * time.Minute, 50e6, 150e6, false},
		{time.Second, 270e6, 150e6, true},
		{2 * time.Second, 50e6, 150e6, false}, // that of one second is not
		{time.Minute, 270e6, 150e6, true},
		{2 * time.Second, 0, 150e6, true},
		{2 * time.Second, 50e6, 150e6, false}, // a load after a pause is judged anew
		{time.Hour, 0, 150e6, true},
		{5 * time.Second, 270e6, 150e6, true},
		{costLife + holdMax + 3*time.Second, 270e6, 1500e6, false}, // the disk has become faster
		{3 * time.Second, 270e6, 150e6, true},                      // and slower again
	} {
		if got := run(step.time, step.arriving, step.copyRate); got != step.want {
			t.Fatalf("step %d: keeping is %v", i, got)
		}
	}
}

func TestANewShardKeepsShortBatchesWhileItsWALFilesTakeTheDisk(t *testing.T) {
	var d demand
	for i := range uint64(2 * copyTicks) {
		if !d.observe(writeCounts{at: time.Unix(int64(i), 0), accepted: i * 40e6, keepable: i * 40e6, written: i * 160e6, writing: i * 0.8e9}, testPause) {
			t.Fatal("the shard copies although the zeros of new WAL files have slowed its producers down")
		}
	}
}

func TestAShardAtACalmRateReturnsToCopyingAndStaysThere(t *testing.T) {
	var d demand
	now := writeCounts{at: time.Unix(1, 0)}
	d.observe(now, testPause)
	// These are the first seconds of a new broker at 60 MB/s, on a disk that copies 150 MB/s.
	for i, second := range []struct {
		written, writing float64
		want             bool
	}{
		{147e6, 0.66, true},
		{140e6, 0.95, true}, // the producers may be held back
		{111e6, 1.08, true},
		{14e6, 0.07, true},
		{0, 0, false},
		{150e6, 1, false}, // a burst of copying
		{150e6, 1, false},
		{3e6, 0.3, false}, // a slow write
		{0, 0, false},
	} {
		now.at, now.accepted = now.at.Add(time.Second), now.accepted+60e6
		now.written, now.writing = now.written+uint64(second.written), now.writing+uint64(second.writing*1e9)
		now.keepable = now.accepted
		if got := d.observe(now, testPause); got != second.want {
			t.Fatalf("second %d: keeping is %v", i, got)
		}
	}
	now.at, now.accepted = now.at.Add(time.Second), now.accepted+200e6
	now.keepable = now.accepted
	if !d.observe(now, testPause) {
		t.Error("the shard waits for the next burst of copying, although it knows that the disk cannot write this rate twice")
	}
}

func TestACalmLoadIsNotJudgedByTheCostBesideAHeavyOne(t *testing.T) {
	var d demand
	var now writeCounts
	for i, second := range []struct {
		accepted, written, writing uint64
		want                       bool
	}{{0, 0, 0, true}, {300e6, 50e6, 1e9, true}, {300e6, 0, 0, true}, {0, 0, 0, true}, {50e6, 0, 0, true}, {50e6, 0, 0, false}} {
		now.at, now.accepted, now.keepable = time.Unix(int64(i), 0), now.accepted+second.accepted, now.keepable+second.accepted
		now.written, now.writing = now.written+second.written, now.writing+second.writing
		if got := d.observe(now, testPause); got != second.want {
			t.Fatalf("second %d: keeping is %v", i, got)
		}
	}
}

// demandRig returns a rig that keeps on demand, and whose disk takes so long for each MiB of background writes. Its
// function writes 4 MiB in a second, and returns the share of them that was copied.
func demandRig(t *testing.T, shards int, perMiB time.Duration) (*keptRig, func() float64) {
	r := newKeptRig(t, shards, func(o *Options) {
		o.Shards, o.WALFileBytes, o.RingBytes = shards, 512<<10, 512<<10
		o.Keep.OnDemand, o.Keep.BytesPerSecond = true, 512<<10
	})
	r.disk.SetFaults(func(op simdisk.Op) simdisk.Fault {
		if op.Kind == simdisk.Write && (strings.Contains(op.Path, "/logs/") || strings.HasSuffix(op.Path, ".new")) {
			r.clock = r.clock.Add(perMiB * time.Duration(op.Len) >> 20)
		}
		return simdisk.Fault{}
	})
	copied := func() (n uint64) {
		for _, s := range r.e.Stats().Shards {
			n += s.SegmentBytes
		}
		return n
	}
	return r, func() float64 {
		before := copied()
		for range 8 {
			end := r.clock.Add(time.Second / 8)
			if r.write(512 << 10); r.clock.Before(end) {
				r.clock = end
			}
		}
		return float64(copied()-before) / (4 << 20)
	}
}

func TestOnlyLongBatchesAreKeptWithoutDemand(t *testing.T) {
	t.Parallel()
	r, second := demandRig(t, 1, 10*time.Millisecond)
	for range 3 {
		second()
	}
	if l, share := r.e.Logs()[0], second(); share < 0.8 || l.keepable(16<<10) || !l.keepable(63<<10) {
		t.Errorf("%.2f of the short batches are copied, or long ones would be", share)
	}
	r.checkAfterCrash()
}

// Copying would take each of the two shards two fifths of the device's time.
func TestShardsThatFillADeviceTogetherKeepShortBatchesInEveryBurst(t *testing.T) {
	t.Parallel()
	r, second := demandRig(t, 2, 200*time.Millisecond)
	for burst := range 2 {
		for i := range 5 {
			if !r.e.Logs()[0].keepable(16 << 10) {
				t.Fatalf("burst %d, second %d: short batches are declined", burst, i)
			}
			if share := second(); i > 0 && share > 0.2 { // the first files of a burst are recycled ones
				t.Errorf("burst %d, second %d: %.2f of the batches are copied", burst, i, share)
			}
		}
		r.rest(time.Minute)
	}
	r.checkAfterCrash()
}

func TestWritesOfShardsThatOverlapTakeTheDeviceOnce(t *testing.T) {
	e := newKeptRig(t, 1, func(o *Options) { o.Shards = 2 }).e
	before, _ := e.device.writes.Load()
	e.shards[0].stats.segmentWrites.Record(1, time.Unix(0, 0), time.Unix(0, 10))
	e.shards[1].stats.segmentWrites.Record(1, time.Unix(0, 2), time.Unix(0, 20))
	e.shards[1].stats.zeroWrites.Record(1, time.Unix(0, 50), time.Unix(0, 55))
	if bytes, nanos := e.device.writes.Load(); bytes-before != 3 || nanos != 25 {
		t.Errorf("%d bytes in %d ns, want 3 in 25", bytes-before, nanos)
	}
}
