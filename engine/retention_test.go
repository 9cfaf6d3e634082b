package engine

import (
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"millrace/engine/batch"
	"millrace/engine/disk/simclock"
	"millrace/engine/disk/simdisk"
	"millrace/engine/format"
	"millrace/engine/producer"
)

// A log with little traffic has everything in the ring. Retention counts there, too.
func TestRetentionReachesTheRing(t *testing.T) {
	s := newCompactionSim(t, 1)
	s.l.SetConfig(LogConfig{SegmentBytes: 1 << 20, Delete: true, RetentionBytes: -1, RetentionMillis: 60_000})
	keep := func(wanted int64) {
		t.Helper()
		s.flush()
		s.l.SetHighWatermarkHint(s.l.AckEnd())
		s.e.ApplyRetention()
		if got := s.l.LogStartOffset(); got != wanted {
			t.Fatalf("the log starts at %d instead of %d; segments: %+v", got, wanted, s.l.Segments())
		}
	}
	now := func() int64 { return s.clock.UnixMilli() }
	s.put(one(now(), "a", "1"), txnNone)
	s.clock = s.clock.Add(40 * time.Second)
	s.put(one(now(), "a", "2"), txnNone)
	keep(0)
	s.clock = s.clock.Add(40 * time.Second)
	keep(0) // the second one is not old yet, and only whole segments go
	s.clock = s.clock.Add(40 * time.Second)
	keep(2)
	s.put(one(now(), "a", "3"), txnNone)
	keep(2)
}

// Between two checks for retention.ms only the size counts.
func TestRetentionByAgeWaitsForItsTurn(t *testing.T) {
	s := newCompactionSim(t, 1)
	s.l.SetConfig(LogConfig{SegmentBytes: 1 << 20, Delete: true, RetentionBytes: -1, RetentionMillis: 1000})
	s.put(one(s.clock.UnixMilli(), "a", "1"), txnNone)
	s.flush()
	s.l.SetHighWatermarkHint(s.l.AckEnd())
	s.clock = s.clock.Add(time.Minute)
	for _, byAge := range []bool{false, true} {
		s.e.applyRetention(byAge)
		if gone := s.l.LogStartOffset() == s.l.AckEnd(); gone != byAge {
			t.Errorf("retention.ms applied: %t, record deleted: %t", byAge, gone)
		}
	}
	s.put(one(s.clock.UnixMilli(), "a", "2"), txnNone)
	s.flush()
	s.l.SetHighWatermarkHint(s.l.AckEnd())
	s.l.SetConfig(LogConfig{SegmentBytes: 1 << 20, Delete: true, RetentionBytes: 0, RetentionMillis: -1})
	s.e.applyRetention(false)
	if s.l.LogStartOffset() != s.l.AckEnd() {
		t.Error("retention.bytes waited, too")
	}
}

// Weeks of old data that are written within seconds go when their time is over, and not with the newest record that came then.
func TestRetentionTellsTheWeeksOfAnImportApart(t *testing.T) {
	const day = int64(24 * time.Hour / time.Millisecond)
	s := newCompactionSim(t, 1)
	s.l.SetConfig(LogConfig{SegmentBytes: 1 << 20, SegmentMillis: 7 * day, Delete: true, RetentionBytes: -1, RetentionMillis: 7 * day})
	s.e.ApplyRetention() // from now on the limit is not a lowered one
	now := s.clock.UnixMilli()
	for ago := int64(30); ago >= 0; ago-- {
		s.put(one(now-ago*day, "key", "value"), txnNone)
		if ago == 12 {
			s.flush() // the next ones are moved to a segment that is there
			s.pump()
		}
	}
	s.flush()
	s.l.SetHighWatermarkHint(s.l.AckEnd())
	s.pump()
	s.e.ApplyRetention()
	// Segments of eight days each: 30 to 23, 22 to 15, 14 to 7 with one record that is still to be kept, and the rest.
	if start := s.l.LogStartOffset(); start != 16 {
		t.Errorf("the log starts at %d, segments %+v", start, s.l.Segments())
	}
	for _, g := range s.l.Segments() {
		if g.NextOffset-g.BaseOffset > 8 {
			t.Errorf("a segment has the days %d to %d", g.BaseOffset, g.NextOffset-1)
		}
	}
}

// Kafka keeps nothing with a retention of zero, be it of time or of bytes; only -1 is no limit.
func TestRetentionOfZeroKeepsNothing(t *testing.T) {
	for name, cfg := range map[string]LogConfig{
		"retention.ms":    {Delete: true, RetentionMillis: 0, RetentionBytes: -1},
		"retention.bytes": {Delete: true, RetentionMillis: -1, RetentionBytes: 0},
	} {
		t.Run(name, func(t *testing.T) {
			s := newCompactionSim(t, 1)
			s.l.SetConfig(cfg)
			s.put(one(s.clock.UnixMilli(), "a", "1"), txnNone)
			s.flush()
			s.l.SetHighWatermarkHint(s.l.AckEnd())
			s.clock = s.clock.Add(time.Second)
			s.e.ApplyRetention()
			if start, end := s.l.LogStartOffset(), s.l.AckEnd(); start != end {
				t.Errorf("the log still has %d to %d", start, end)
			}
		})
	}
}

// TestALogForgetsProducersBeyondABound: clients that start over and over must not make its checkpoint entry too large for an opening.
func TestALogForgetsProducersBeyondABound(t *testing.T) {
	t.Parallel()
	e, logs, _ := smallDisk(t, 1<<40, 1)
	defer e.Abandon()
	l := logs[0]
	l.producers = producer.New()
	for id := range int64(format.ProducersMax + 2) {
		l.producers.Apply(batch.Header{BaseOffset: id, ProducerID: id, NumRecords: 1})
	}
	l.stable.Producers = l.producers.Clone()
	e.ApplyRetention()
	for _, p := range []*producer.State{l.producers, l.stable.Producers} {
		if list := p.Entries(); len(list) != format.ProducersMax || list[0].ProducerID != 2 {
			t.Errorf("it remembers %d producers, from %d on", len(list), list[0].ProducerID)
		}
	}
	if err := l.admitProducer(&batch.Header{ProducerID: 1}); !errors.Is(err, ErrTooManyProducers) {
		t.Errorf("the retry of a forgotten producer: %v", err)
	}
}

// TestACrowdOfProducersIsForgottenEarly: a thousand new ones a second, in several partitions, would take all memory long before a day is over.
func TestACrowdOfProducersIsForgottenEarly(t *testing.T) {
	t.Parallel()
	e, logs, step := smallDisk(t, 1<<40, 3)
	defer e.Abandon()
	for _, l := range logs {
		l.SetConfig(LogConfig{SegmentBytes: 1 << 20, RetentionBytes: -1, RetentionMillis: -1, ProducerExpirationMillis: 86_400_000})
		l.producers = producer.New()
		l.producers.Apply(batch.Header{ProducerID: 1, NumRecords: 1})
	}
	remembered := func(want int) {
		t.Helper()
		e.ApplyRetention()
		if n := countProducers(logs); n != want {
			t.Fatalf("%d producers are remembered, not %d", n, want)
		}
	}
	remembered(3)
	for range crowdedMillis / 1000 {
		step()
	}
	remembered(3)
	for _, l := range logs[:2] {
		for id := range int64(format.ProducersMax - 1) {
			l.producers.Apply(batch.Header{BaseOffset: 1 + id, ProducerID: 2 + id, NumRecords: 1})
		}
	}
	remembered(producersCrowd - 2) // who may still retry stays
	for range crowdedMillis / 1000 {
		step()
	}
	logs[2].producers.Apply(batch.Header{BaseOffset: 1, ProducerID: 2, NumRecords: 1})
	logs[2].producers.Apply(batch.Header{BaseOffset: 2, ProducerID: 3, NumRecords: 1})
	remembered(2)
}

// TestRetentionStopsAtTheHighWatermark: what a follower may still have to fetch is not deleted, however old or much it is.
func TestRetentionStopsAtTheHighWatermark(t *testing.T) {
	e, logs, step := smallDisk(t, 1<<40, 1)
	defer e.Abandon()
	l := logs[0]
	l.SetConfig(LogConfig{SegmentBytes: 1, RetentionBytes: 1, RetentionMillis: -1, Delete: true})
	raw, h := testBatch(1, string(make([]byte, 9000)), 1)
	for range 6 {
		if _, err := l.Append(AppendRequest{Batch: raw, Header: h}); err != nil {
			t.Fatal(err)
		}
	}
	for l.DurableEnd() < 6 {
		step()
	}
	if _, err := e.shards[0].checkpointer.round(^uint64(0)); err != nil {
		t.Fatal(err)
	}
	for _, hw := range []int64{2, 4} {
		l.SetHighWatermarkHint(hw)
		e.ApplyRetention()
		if l.LogStartOffset() != hw {
			t.Errorf("the log begins at %d with a high watermark of %d", l.LogStartOffset(), hw)
		}
	}
}

// starts notes where a log durably began each time that it heard of it.
type starts []int64

func (*starts) Progress(*Log)    {}
func (s *starts) Deleted(l *Log) { *s = append(*s, l.DurableStart()) }

// TestDurableStartIsFlushed: whoever promises that records are gone must not see them again after a power cut.
func TestDurableStartIsFlushed(t *testing.T) {
	e, logs, _ := smallDisk(t, 1<<40, 1)
	defer e.Abandon()
	l, told := logs[0], new(starts)
	l.SetObserver(told)
	raw, h := testBatch(1, "v", 1)
	for range 4 {
		appendOne(t, l, raw, h)
	}
	if _, err := l.tryChange(logOp{kind: format.RecordStartOffset, base: 1}, newWaiter(), func() (bool, error) { return true, nil }); err != nil {
		t.Fatal(err)
	}
	if l.LogStartOffset() != 1 || l.DurableStart() != 0 {
		t.Fatalf("it begins at %d, durably at %d, and nothing is flushed", l.LogStartOffset(), l.DurableStart())
	}
	for _, start := range []int64{2, 2, 1, 3} { // two of them change nothing
		if err := l.SetLogStart(start); err != nil {
			t.Fatal(err)
		}
	}
	if !slices.Equal(*told, []int64{2, 3}) {
		t.Fatalf("told of %d", *told)
	}
	if err := l.Reset(1); err != nil || l.DurableStart() != 1 {
		t.Fatalf("after a reset to 1: %d, %v", l.DurableStart(), err)
	}
	appendOne(t, l, raw, h)
	if _, err := l.tryChange(logOp{kind: format.RecordStartOffset, base: 2}, newWaiter(), func() (bool, error) { return true, nil }); err != nil {
		t.Fatal(err)
	}
	if l.DurableStart() != 1 {
		t.Fatalf("before the reset it began at 3; now it begins at %d, durably at %d, and only the reset is flushed", l.LogStartOffset(), l.DurableStart())
	}
	if err := l.Reset(7); err != nil || l.DurableStart() != 7 {
		t.Fatalf("after a reset to 7: %d, %v", l.DurableStart(), err)
	}
}

// TestLateDeletionSaysNothingAfterAReset: whoever deleted up to an offset hears that it is flushed when the log has begun again below.
func TestLateDeletionSaysNothingAfterAReset(t *testing.T) {
	e, logs, step := smallDisk(t, 1<<40, 1)
	defer e.Abandon()
	l := logs[0]
	if err := l.Reset(5); err != nil {
		t.Fatal(err)
	}
	l.startFlushed(10)
	if err := l.AppendAt(5, given(5, 5), -1); err != nil {
		t.Fatal(err)
	}
	step()
	if _, err := l.tryChange(logOp{kind: format.RecordStartOffset, base: 8}, newWaiter(), func() (bool, error) { return true, nil }); err != nil {
		t.Fatal(err)
	}
	if start := l.DurableStart(); start != 5 {
		t.Errorf("the log start %d counts as flushed, only 5 is", start)
	}
}

// What is deleted because of a wrong clock does not come back when the clock is right again.
func TestRetentionGivesTimeToSetTheClockBack(t *testing.T) {
	var clock simclock.Clock
	var later atomic.Int64 // by which time has passed
	o := testOptions(t)
	o.Now = func() time.Time { return clock.Now().Add(time.Duration(later.Load())) }
	e := mustOpen(t, o)
	defer mustClose(t, e)
	l := mustCreate(t, e, "t", 1)[0]
	l.SetConfig(LogConfig{SegmentBytes: 1 << 20, Delete: true, RetentionBytes: -1, RetentionMillis: 7 * 24 * 3600 * 1000})
	raw, h := testBatch(1, "value", o.Now().UnixMilli())
	appendOne(t, l, raw, h)
	awaitAck(t, l, 1)
	l.SetHighWatermarkHint(1)
	year := 365 * 24 * time.Hour
	for _, step := range []struct {
		ahead, later time.Duration
		start        int64
	}{
		{0, 0, 0},
		{year, 0, 0},
		{year, 59 * time.Minute, 0},
		{0, 59 * time.Minute, 0}, // a mistake
		{0, 3 * time.Hour, 0},
		{year, 4 * time.Hour, 0},
		{year, 6 * time.Hour, 1}, // no mistake
	} {
		clock.Set(step.ahead)
		later.Store(int64(step.later))
		e.ApplyRetention()
		if start := l.LogStartOffset(); start != step.start {
			t.Fatalf("clock %v ahead, after %v: the log starts at %d, want %d", step.ahead, step.later, start, step.start)
		}
	}
}

// TestRetentionWaitsAfterAStartWithAnotherClock: a machine that comes up with a wrong one must not lose its records, not at the second start either.
func TestRetentionWaitsAfterAStartWithAnotherClock(t *testing.T) {
	t.Parallel()
	var clock simclock.Clock
	var later atomic.Int64 // by which time has passed
	o := testOptions(t)
	o.Now = func() time.Time { return clock.Now().Add(time.Duration(later.Load())) }
	month := 30 * 24 * time.Hour
	for _, start := range []struct {
		what         string
		ahead, later time.Duration
		begins       int64
	}{
		{"first", 0, 0, 0},
		{"with a wrong clock", month, 0, 0},
		{"again, which changes nothing", month, 59 * time.Minute, 0},
		{"with the right clock", 0, 0, 0},
		{"a month later", month, 0, 0},
		{"an hour after that", month, time.Hour, 1},
	} {
		clock.Set(start.ahead)
		later.Store(0)
		e := mustOpen(t, o)
		logs := e.Logs()
		if len(logs) == 0 {
			logs = mustCreate(t, e, "t", 1)
			raw, h := testBatch(1, "value", o.Now().UnixMilli())
			appendOne(t, logs[0], raw, h)
			awaitAck(t, logs[0], 1)
		}
		l := logs[0]
		l.SetConfig(LogConfig{SegmentBytes: 1 << 20, Delete: true, RetentionBytes: -1, RetentionMillis: 7 * 24 * 3600 * 1000})
		l.SetHighWatermarkHint(1)
		e.ApplyRetention()
		later.Store(int64(start.later))
		e.ApplyRetention()
		if got := l.LogStartOffset(); got != start.begins {
			t.Errorf("%s: the log starts at %d, want %d", start.what, got, start.begins)
		}
		mustClose(t, e)
	}
}

// TestSilentProducersAreNotShown, also before retention has looked for them.
func TestSilentProducersAreNotShown(t *testing.T) {
	now := time.Unix(1_700_000_000, 0)
	o := byHand(t, simdisk.New(1))
	o.Now = func() time.Time { return now }
	e, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	defer e.Abandon()
	l := mustCreate(t, e, "t", 1)[0]
	l.SetConfig(LogConfig{ProducerExpirationMillis: 5000})
	b := batch.NewBuilder(0, 0)
	b.SetProducer(7, 0, 0)
	b.Append(now.UnixMilli(), nil, []byte("v"), nil)
	raw := b.Build()
	h, err := batch.ParseHeader(raw)
	if err != nil {
		t.Fatal(err)
	}
	appendOne(t, l, raw, h)
	for _, want := range []int{1, 1, 0} {
		if got := len(l.Producers()); got != want {
			t.Errorf("at %v: %d producers, not %d", now, got, want)
		}
		now = now.Add(3 * time.Second)
	}
}

func TestRetentionReportsWhatItDeletesAndWhy(t *testing.T) {
	s := newCompactionSim(t, 1)
	var got []Deletion
	s.e.o.OnRetention = func(d Deletion) { got = append(got, d) }
	for _, limits := range [][2]int64{{1 << 30, 1000}, {0, 3_600_000}, {1 << 30, 3_600_000}} {
		s.l.SetConfig(LogConfig{SegmentBytes: 1 << 20, Delete: true, RetentionBytes: limits[0], RetentionMillis: limits[1]})
		s.put(one(s.clock.UnixMilli(), "a", "1"), txnNone)
		s.flush()
		s.l.SetHighWatermarkHint(s.l.AckEnd())
		s.clock = s.clock.Add(time.Minute)
		s.e.ApplyRetention()
	}
	topic, partition := s.l.Topic(), s.l.Partition()
	if want := []Deletion{{topic, partition, 0, 1, "retention.ms=1000"}, {topic, partition, 1, 2, "retention.bytes=0"}}; !slices.Equal(got, want) {
		t.Errorf("%+v", got)
	}
}
