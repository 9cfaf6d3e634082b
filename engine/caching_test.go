package engine

import (
	"context"
	"errors"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"millrace/engine/batch"
	"millrace/engine/disk/simdisk"
	"millrace/engine/format"
	"millrace/engine/producer"
	"millrace/internal/testkit/must"
)

// cachingRig has a caching log and a default one on a disk that completes nothing unless flush is called.
type cachingRig struct {
	t        *testing.T
	disk     *simdisk.Disk
	o        Options
	e        *Engine
	l, plain *Log
	now      time.Time
}

var cachingConfig = LogConfig{Caching: true, CachedMillis: 200, RetentionBytes: -1, RetentionMillis: -1}

func newCachingRig(t *testing.T) *cachingRig {
	r := &cachingRig{t: t, disk: simdisk.New(1), now: time.Unix(1_700_000_000, 0)}
	r.o = byHand(t, r.disk)
	r.o.Now = func() time.Time { return r.now }
	r.e = must.Get(Open(r.o))
	t.Cleanup(func() { r.e.Abandon() })
	logs := must.Get(r.e.CreateLogs([]LogSpec{{TopicID: TopicID{1}, Topic: "t", Config: cachingConfig}, {TopicID: TopicID{2}, Topic: "u"}}))
	r.l, r.plain = logs[0], logs[1]
	r.wake()
	return r
}

// pass lets time pass.
func (r *cachingRig) pass(d time.Duration) {
	r.now = r.now.Add(d)
	r.e.StepClock()
	r.flush()
}

// wake gives the caching log a record, and lets the directory name the log.
func (r *cachingRig) wake() {
	r.cached(r.l)
	r.flush()
	r.pass(time.Second)
}

// cached appends a batch, and reports whether it is acknowledged at once.
func (r *cachingRig) cached(l *Log) bool {
	raw, h := testBatch(1, "v", 1000)
	return must.Get(l.Append(AppendRequest{Batch: raw, Header: h})).LastOffset < l.AckEnd()
}

func (r *cachingRig) flush() {
	for r.e.Step() {
	}
}

// reopen ends the process, and reports whether the caching log is in doubt afterwards.
func (r *cachingRig) reopen() bool {
	if !r.e.closing.Load() {
		r.e.Abandon()
	}
	r.disk.Kill()
	r.e = must.Get(Open(r.o))
	if r.l, r.plain = r.e.Log(TopicID{1}, 0), r.e.Log(TopicID{2}, 0); r.plain.InDoubt() {
		r.t.Error("a log that has never cached is in doubt")
	}
	return r.l.InDoubt()
}

func TestOnlyANamedCachingLogAcknowledgesFromMemory(t *testing.T) {
	r := newCachingRig(t)
	if r.cached(r.plain) || !r.cached(r.l) || r.l.DurableEnd() > 1 {
		t.Fatal("only the caching log must acknowledge before the flush")
	}
	if r.flush(); r.l.DurableEnd() != 2 || r.l.s.CachedFor() != 0 {
		t.Error("the flush was put off")
	}
	if r.plain.SetConfig(cachingConfig); r.cached(r.plain) {
		t.Error("a record was acknowledged before its flush, and nothing on the disk says that there are such")
	}
}

// The directory names a log for as long as a crash may have taken what it has acknowledged, whatever the settings are by then.
func TestDoubtLastsUntilItIsEnded(t *testing.T) {
	r := newCachingRig(t)
	r.cached(r.l)
	r.l.SetConfig(LogConfig{})
	if r.e.StepClock(); !r.reopen() {
		t.Fatal("caching was turned off before the flush, and the log is not in doubt")
	}
	r.l.SetConfig(LogConfig{})
	r.e.StepClock()
	if must.OK(t, r.e.Close(context.Background())); !r.reopen() {
		t.Fatal("a clean stop has ended the doubt")
	}
	r.l.EndDoubt()
	if r.e.StepClock(); r.reopen() {
		t.Fatal("the doubt has not ended")
	}
	for name, end := range map[string]func(){
		"a clean stop":   func() { must.OK(t, r.e.Close(context.Background())) },
		"turning it off": func() { r.l.SetConfig(LogConfig{}); r.flush(); r.e.StepClock() },
	} {
		r.l.SetConfig(cachingConfig)
		r.wake()
		cached, want := r.cached(r.l), r.l.AppendedEnd()
		if end(); !cached || r.reopen() || r.l.AppendedEnd() != want {
			t.Errorf("after %s the log is in doubt, or ends at %d and not at %d", name, r.l.AppendedEnd(), want)
		}
	}
}

func TestOnlyALogThatHasLatelyCachedIsInDoubt(t *testing.T) {
	for name, c := range map[string]struct {
		before func(r *cachingRig)
		want   bool
	}{
		"a short pause": {func(r *cachingRig) { r.pass(2 * time.Second) }, true},
		"a long pause":  {func(r *cachingRig) { r.pass(restAfter) }, false},
		"a long pause of the disk": {func(r *cachingRig) {
			r.cached(r.l)
			r.now = r.now.Add(time.Hour)
			r.e.StepClock()
		}, true},
		"a record after a long pause": {func(r *cachingRig) { r.pass(restAfter); r.wake() }, true},
		"transactions": {func(r *cachingRig) {
			r.pass(restAfter)
			(&txnLog{Log: r.l, t: t, start: 1}).write()
			r.pass(time.Second)
		}, false},
	} {
		r := newCachingRig(t)
		r.plain.SetConfig(cachingConfig) // it never gets a record
		if c.before(r); r.reopen() != c.want {
			t.Errorf("after %s the log must be in doubt: %t", name, c.want)
		}
	}
}

// onNaming calls f at each write to the file of unflushed logs, with its size.
func (r *cachingRig) onNaming(f func(bytes int)) {
	r.disk.SetFaults(func(op simdisk.Op) simdisk.Fault {
		if op.Kind == simdisk.Write && strings.Contains(op.Path, format.UnflushedName) {
			f(op.Len)
		}
		return simdisk.Fault{}
	})
}

func TestALogThatWakesWhileTheFileLosesItWaitsForItsFlush(t *testing.T) {
	r, writes := newCachingRig(t), 0
	r.onNaming(func(int) {
		if writes++; r.cached(r.l) {
			t.Errorf("a record was acknowledged from memory during write %d", writes)
		}
	})
	r.pass(restAfter)
	if r.pass(time.Millisecond); writes != 2 || !r.cached(r.l) || !r.reopen() {
		t.Errorf("after %d writes the log is not named again", writes)
	}
}

func TestABusyLogStaysNamedWithoutWrites(t *testing.T) {
	r := newCachingRig(t)
	r.onNaming(func(int) { t.Error("the file was written") })
	for range 20 {
		if !r.cached(r.l) {
			t.Fatal("a record waits for its flush")
		}
		r.pass(time.Second)
	}
}

func TestLogsThatWakeAndRestAtRandomCostFewWrites(t *testing.T) {
	const seconds, logCount = 10, 300
	r, rng, specs := newCachingRig(t), rand.New(rand.NewPCG(1, 1)), make([]LogSpec, logCount)
	for i := range specs {
		specs[i] = LogSpec{TopicID: TopicID{3}, Topic: "many", Partition: int32(i), Config: cachingConfig}
	}
	logs, cached := must.Get(r.e.CreateLogs(specs)), 0
	var cost time.Duration
	r.onNaming(func(bytes int) { cost += namingPause + time.Duration(bytes)*time.Second/namingBytesPerSecond })
	for range seconds * 20 {
		for range 5 {
			if r.cached(logs[rng.IntN(logCount)]) {
				cached++
			}
		}
		r.pass(50 * time.Millisecond)
		r.e.StepBackground()
	}
	if limit := seconds*time.Second + namingBurst + 2*namingPause; cost > limit || cached == 0 {
		t.Errorf("the writes have used up %v of %v, and %d records were cached", cost, limit, cached)
	}
	if r.pass(restAfter); len(r.e.unflushed.ids) > 0 || r.e.noteUnflushed() != 0 {
		t.Errorf("%d idle logs are still named, or their thread does not sleep", len(r.e.unflushed.ids))
	}
}

// cachedBesideAStalledDisk returns for how long a log goes on acknowledging records from memory while no flush ends.
func cachedBesideAStalledDisk(t *testing.T, millis int64) time.Duration {
	r, cfg := newCachingRig(t), cachingConfig
	cfg.CachedMillis = millis
	r.l.SetConfig(cfg)
	began := r.now
	for r.cached(r.l) && r.now.Sub(began) < 3*time.Second {
		r.now = r.now.Add(50 * time.Millisecond)
	}
	if got := r.l.s.CachedFor(); got.Round(time.Millisecond) != r.now.Sub(began) {
		t.Errorf("the oldest cached record has the age %v, not %v", got, r.now.Sub(began))
	}
	if r.flush(); r.l.AckEnd() != r.l.AppendedEnd() || r.cached(r.l) != (millis > 0) {
		t.Error("the log does not go on after the flush")
	}
	return r.now.Sub(began)
}

func TestFlushMillisBoundsWhatIsOnlyInMemory(t *testing.T) {
	for millis, want := range map[int64]time.Duration{0: 0, 200: 200 * time.Millisecond, 1 << 62: time.Second} {
		if got := cachedBesideAStalledDisk(t, millis); got != want {
			t.Errorf("flush.ms=%d: records were acknowledged for %v, not %v", millis, got, want)
		}
	}
}

// cachedInATransaction returns the batches that are acknowledged from memory although they must be flushed, or follow such a one.
func cachedInATransaction(t *testing.T) (wrong []string) {
	r := newCachingRig(t)
	l := &txnLog{Log: r.l, t: t, start: 1}
	raw, h := testBatch(1, "v", 1000)
	for name, add := range map[string]func(){
		"a transaction": func() { l.write(); r.flush(); l.end(true) },
		"a dead letter": func() { must.Get(r.l.Append(AppendRequest{Batch: raw, Header: h, Flush: true})) },
		"its batch": func() {
			raw, h := txnBatch(8, 0, 0)
			must.Get(r.l.Append(AppendRequest{Batch: raw, Header: h, Origin: Coordinator}))
		},
	} {
		if add(); r.cached(r.l) {
			wrong = append(wrong, name)
		}
		if r.flush(); !r.cached(r.l) {
			t.Errorf("after the flush of %s nothing is cached", name)
		}
	}
	return wrong
}

func TestTransactionsWaitForTheFlush(t *testing.T) {
	if wrong := cachedInATransaction(t); len(wrong) > 0 {
		t.Error(wrong)
	}
}

// sendSequence appends a batch of producer 7.
func sendSequence(l *Log, epoch, sequence int32) error {
	b := batch.NewBuilder(0, 0)
	b.SetProducer(7, 0, sequence)
	b.Append(1000, nil, nil, nil)
	raw := b.Build()
	_, err := l.Append(AppendRequest{Batch: raw, Header: must.Get(batch.ParseHeader(raw)), LeaderEpoch: epoch})
	return err
}

func TestProducerGoesOnAfterALossWhateverTheSettingIs(t *testing.T) {
	for name, settings := range map[string][]LogConfig{"before the restart": {{}}, "after the restart": {cachingConfig, {}}} {
		r := newCachingRig(t)
		must.OK(t, errors.Join(sendSequence(r.l, 1, 0), sendSequence(r.plain, 1, 0)))
		r.flush()
		r.reopen()
		for _, cfg := range settings {
			r.l.SetConfig(cfg)
			r.l.EndDoubt()
		}
		for l, want := range map[*Log]error{r.l: nil, r.plain: producer.ErrOutOfOrderSequence} {
			l.SetConfig(LogConfig{})
			l.SetLostEpoch(2, false)
			must.OK(t, l.BeginEpoch(2))
			if first, again := sendSequence(l, 2, 5), sendSequence(l, 2, 5); first == nil || !errors.Is(again, want) {
				t.Errorf("caching has ended %s: a gap in %s gets %v and then %v, want %v", name, l, first, again, want)
			}
		}
	}
}

func TestProducerMaySkipWhatTheLogHasLost(t *testing.T) {
	r := newCachingRig(t)
	send := func(epoch, sequence int32) error { return sendSequence(r.l, epoch, sequence) }
	for sequence := range int32(10) {
		must.OK(t, send(1, sequence))
	}
	must.OK(t, r.l.BeginEpoch(3))
	if err := send(3, 15); !errors.Is(err, producer.ErrOutOfOrderSequence) {
		t.Errorf("a gap without a loss: %v", err)
	}
	if r.l.SetLostEpoch(3, false); !errors.Is(send(3, 1), producer.ErrOutOfOrderSequence) {
		t.Error("the log stores an old batch again")
	}
	for sequence, want := range map[int32]bool{10: false, 15: true} {
		if r.l.TakesOnTrust(&batch.Header{ProducerID: 7, BaseSequence: sequence}) != want {
			t.Errorf("sequence %d must be taken on trust: %t", sequence, want)
		}
	}
	for _, sequence := range []int32{16, 17, 15, 16} { // 16 has overtaken 15
		if err := send(3, sequence); !errors.Is(err, ErrGapUnconfirmed) {
			t.Errorf("sequence %d: %v", sequence, err)
		}
	}
	must.OK(t, send(3, 15))
	if err := send(3, 20); !errors.Is(err, producer.ErrOutOfOrderSequence) {
		t.Errorf("a second gap: %v", err)
	}
}

// TestProducerGoesOnInALogThatHasNeverCachedItself: a restart or a move has come between the loss and the producer's next batch.
func TestProducerGoesOnInALogThatHasNeverCachedItself(t *testing.T) {
	l := newCachingRig(t).plain
	must.OK(t, errors.Join(sendSequence(l, 1, 0), l.BeginEpoch(2)))
	l.SetLostEpoch(2, true)
	if first, again := sendSequence(l, 2, 5), sendSequence(l, 2, 5); first == nil || again != nil {
		t.Errorf("a gap gets %v and then %v", first, again)
	}
}
