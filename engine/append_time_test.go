package engine

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"millrace/engine/batch"
)

const noon = 1_700_000_000_000

// appendStamped appends a batch that is to get the append time, and returns the time that it got.
func appendStamped(t *testing.T, l *Log, raw []byte, now int64) int64 {
	t.Helper()
	h, _ := batch.ParseHeader(raw)
	for {
		res, err := l.Append(AppendRequest{Batch: raw, Header: h, Now: now})
		if errors.Is(err, ErrBusy) {
			room := make(chan struct{})
			l.OnRoom(func() { close(room) })
			<-room
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		awaitAck(t, l, res.LastOffset+1)
		return res.AppendTime
	}
}

func smallBatch() []byte {
	raw, _ := testBatch(1, "x", 1)
	return raw
}

func TestAppendTimeDoesNotGoBack(t *testing.T) {
	t.Parallel()
	e := mustOpen(t, testOptions(t))
	defer mustClose(t, e)
	l := mustCreate(t, e, "t", 1)[0]
	large, _ := testBatch(1, strings.Repeat("x", 1<<20), 1)
	release, err := l.Stage(large)
	if err != nil {
		t.Fatal(err)
	}
	told := []int64{appendStamped(t, l, smallBatch(), noon+5), appendStamped(t, l, large, noon)}
	release()
	for _, now := range []int64{noon + 6, noon + 6 - appendTimeHeld, noon + 5 - appendTimeHeld} {
		told = append(told, appendStamped(t, l, smallBatch(), now))
	}
	var stored []int64
	for _, raw := range readAll(t, l, 0) {
		h, err := batch.Validate(raw)
		if err != nil || !h.LogAppendTime() {
			t.Fatalf("%+v: %v", h, err)
		}
		stored = append(stored, h.MaxTimestamp)
	}
	if want := []int64{noon + 5, noon + 5, noon + 6, noon + 6, noon + 5 - appendTimeHeld}; !slices.Equal(told, want) || !slices.Equal(stored, want) {
		t.Errorf("the appends returned %v and stored %v, want %v", told, stored, want)
	}
}

func TestAppendTimeContinuesFromAnEarlierLeaderOrProcess(t *testing.T) {
	t.Parallel()
	o := testOptions(t)
	e := mustOpen(t, o)
	l := mustCreate(t, e, "t", 1)[0]
	replicated := smallBatch()
	batch.SetLogAppendTime(replicated, noon+900)
	giveOne(t, l, replicated)
	if got := appendStamped(t, l, smallBatch(), noon); got != noon+900 {
		t.Errorf("a new leader with a slower clock stamps %d", got)
	}
	mustClose(t, e)
	e = mustOpen(t, o)
	defer mustClose(t, e)
	if got := appendStamped(t, e.Logs()[0], smallBatch(), noon); got != noon+900 {
		t.Errorf("a new process with a slower clock stamps %d", got)
	}
}

func TestAppendTimeIgnoresTheTimestampsOfProducers(t *testing.T) {
	e := mustOpen(t, testOptions(t))
	defer mustClose(t, e)
	l := mustCreate(t, e, "t", 1)[0]
	raw, h := testBatch(1, "x", noon+900)
	appendOne(t, l, raw, h)
	if got := appendStamped(t, l, smallBatch(), noon); got != noon {
		t.Errorf("the append time is %d", got)
	}
}
