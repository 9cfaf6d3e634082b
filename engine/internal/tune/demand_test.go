package tune

import (
	"testing"
	"time"
)

const testPause = 4 << 20

func TestShortBatchesAreKeptOnlyWhileCopyingWouldNotKeepUp(t *testing.T) {
	var d Demand
	now := Counts{At: time.Unix(1, 0)}
	d.Observe(now, testPause)
	// run lets a disk copy at a rate, as far as the shard does not keep, and returns whether it keeps in the end.
	run := func(span time.Duration, arriving, copyRate float64) (keeps bool) {
		const step = 250 * time.Millisecond
		for range span / step {
			bytes := arriving * step.Seconds()
			if d.copies {
				bytes = min(arriving, copyRate) * step.Seconds()
				now.Written += uint64(bytes)
				now.Writing += uint64(bytes / copyRate * 1e9)
			}
			now.At, now.Accepted = now.At.Add(step), now.Accepted+uint64(bytes)
			now.Keepable = now.Accepted
			keeps = d.Observe(now, testPause)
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
	var d Demand
	for i := range uint64(2 * copyTicks) {
		if !d.Observe(Counts{At: time.Unix(int64(i), 0), Accepted: i * 40e6, Keepable: i * 40e6, Written: i * 160e6, Writing: i * 0.8e9}, testPause) {
			t.Fatal("the shard copies although the zeros of new WAL files have slowed its producers down")
		}
	}
}

func TestAShardAtACalmRateReturnsToCopyingAndStaysThere(t *testing.T) {
	var d Demand
	now := Counts{At: time.Unix(1, 0)}
	d.Observe(now, testPause)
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
		now.At, now.Accepted = now.At.Add(time.Second), now.Accepted+60e6
		now.Written, now.Writing = now.Written+uint64(second.written), now.Writing+uint64(second.writing*1e9)
		now.Keepable = now.Accepted
		if got := d.Observe(now, testPause); got != second.want {
			t.Fatalf("second %d: keeping is %v", i, got)
		}
	}
	now.At, now.Accepted = now.At.Add(time.Second), now.Accepted+200e6
	now.Keepable = now.Accepted
	if !d.Observe(now, testPause) {
		t.Error("the shard waits for the next burst of copying, although it knows that the disk cannot write this rate twice")
	}
}

func TestACalmLoadIsNotJudgedByTheCostBesideAHeavyOne(t *testing.T) {
	var d Demand
	var now Counts
	for i, second := range []struct {
		accepted, written, writing uint64
		want                       bool
	}{{0, 0, 0, true}, {300e6, 50e6, 1e9, true}, {300e6, 0, 0, true}, {0, 0, 0, true}, {50e6, 0, 0, true}, {50e6, 0, 0, false}} {
		now.At, now.Accepted, now.Keepable = time.Unix(int64(i), 0), now.Accepted+second.accepted, now.Keepable+second.accepted
		now.Written, now.Writing = now.Written+second.written, now.Writing+second.writing
		if got := d.Observe(now, testPause); got != second.want {
			t.Fatalf("second %d: keeping is %v", i, got)
		}
	}
}

// The broker's own writes are cheap on a disk that others fill. Only the time of its commits shows that.
func TestShortBatchesAreKeptWhileCommitsQueue(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct {
		commits       uint64 // a second
		each, latency time.Duration
		keeps         bool
	}{
		{50, 30 * ms, ms, true},
		{900, ms, ms, false},
		{200, 5 * ms, ms / 10, false},
		{50, 30 * ms, 15 * ms, false}, // a distant volume
		{10, 30 * ms, ms, false},      // single bursts
	} {
		var d Demand
		now, keeps := Counts{At: time.Unix(1, 0), Latency: c.latency}, true
		for range 10 {
			now.At, now.Accepted, now.Written, now.Writing = now.At.Add(time.Second), now.Accepted+40e6, now.Written+40e6, now.Writing+3e8
			now.Keepable, now.Commits, now.CommitTime = now.Accepted, now.Commits+c.commits, now.CommitTime+time.Duration(c.commits)*c.each
			keeps = d.Observe(now, testPause)
		}
		if keeps != c.keeps {
			t.Errorf("%+v: keeping is %v", c, keeps)
		}
	}
}

func TestAFastLoadIsJudgedByItsFirstCopies(t *testing.T) {
	var d Demand
	now := Counts{At: time.Unix(1, 0)}
	d.Observe(now, testPause)
	now.Written, now.Writing = 16e6, 16e6 // one WAL file at 1 GB/s
	for second := range 10 {
		now.At, now.Accepted = now.At.Add(time.Second), now.Accepted+800e6
		if now.Keepable = now.Accepted; !d.Observe(now, testPause) {
			t.Fatalf("second %d: short batches are copied", second)
		}
	}
}
