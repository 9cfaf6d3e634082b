package tune

import (
	"testing"
	"time"
)

// serve lets the tuner decide for so long under a load that each way takes at so many records a second.
func serve(t *Wait, now *int64, during time.Duration, beside, waiting int) {
	const group = time.Millisecond
	for end := *now + int64(during); *now < end; {
		rate := beside
		if t.Wants() {
			rate = waiting
		}
		*now += int64(group)
		t.Observe(rate/int(time.Second/group), *now)
	}
}

func TestTheLoopWaitsWhereThatTakesMoreRecords(t *testing.T) {
	var tuner Wait
	now := int64(1)
	serve(&tuner, &now, 2*time.Second, 100_000, 115_000)
	if !tuner.waits.Load() {
		t.Fatal("waiting takes more records and is not used")
	}
	serve(&tuner, &now, time.Minute, 100_000, 101_000)
	if !tuner.waits.Load() {
		t.Error("a change for one per cent")
	}
	serve(&tuner, &now, 2*waitPauseMax, 150_000, 100_000)
	if tuner.waits.Load() {
		t.Error("cores have become free, and the loop still waits")
	}
	if n := tuner.switches.Load(); n != 2 {
		t.Errorf("%d changes", n)
	}
}

func TestAnIdleShardSaysNothingAboutWaiting(t *testing.T) {
	var tuner Wait
	now := int64(1)
	serve(&tuner, &now, time.Minute, 1_000, 3_000)
	if tuner.waits.Load() {
		t.Error("decided by a few records")
	}
}

func TestADeviceThatHangsIsNotWaitedForAgain(t *testing.T) {
	var tuner Wait
	now := int64(1)
	serve(&tuner, &now, 2*time.Second, 100_000, 150_000)
	tuner.Waited(int64(waitHang)-1, now)
	if !tuner.waits.Load() {
		t.Fatal("a write that was no hang ended the waiting")
	}
	tuner.Waited(int64(waitHang), now)
	for range 100 {
		now += int64(waitHangPause) / 101
		if tuner.Observe(1000, now); tuner.Wants() {
			t.Fatal("the loop waits for a device that has just hung")
		}
	}
	serve(&tuner, &now, 10*time.Second, 100_000, 150_000)
	if !tuner.waits.Load() {
		t.Error("the hang is never forgotten")
	}
}
