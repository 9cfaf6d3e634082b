package engine

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"millrace/engine/batch"
	"millrace/engine/disk"
	"millrace/engine/disk/simdisk"
	"millrace/engine/epoch"
	"millrace/engine/format"
	"millrace/engine/index"
	"millrace/engine/internal/compact"
	"millrace/engine/internal/window"
	"millrace/engine/producer"
	"millrace/internal/testkit/must"
	"millrace/internal/testkit/testseed"
)

var dbg bool

// compactionSim is one compacted log on a simulated disk, with the history of every record.
type compactionSim struct {
	t     testing.TB
	seed  uint64
	rng   *rand.Rand
	disk  *simdisk.Disk
	clock time.Time
	e     *Engine
	l     *Log
	c     *compact.Worker
	cfg   LogConfig
	o     Options
	keys  int64 // that the map of a pass has slots for

	all    map[int64]*compactionRecord
	byKey  map[string][]*compactionRecord // in offset order
	nextID int
	seqs   map[int64]int32
	open   map[int64][]*compactionRecord // by producer: records of its open transaction
	window window.ID
	aim    int // the power goes out in one of the next visits to the compaction window; 0: no
	cuts   *[window.Count]int
	gone   int // records that compaction has removed, in all
	swaps  int
	scarce bool // a pass may skip segments for lack of room
}

type txnState uint8

const (
	txnNone txnState = iota
	txnOpen
	txnCommitted
	txnAborted
)

type compactionRecord struct {
	offset, timestamp int64
	key, value        []byte
	codec             batch.Codec
	txn               txnState
	marker            bool
	goneEarly         bool // replaced by a newer record while still in the dirty part
	appended          time.Time
}

func (r *compactionRecord) visible() bool {
	return !r.marker && (r.txn == txnNone || r.txn == txnCommitted)
}

func newCompactionSim(t testing.TB, seed uint64) *compactionSim {
	s := &compactionSim{
		t: t, seed: seed, rng: rand.New(rand.NewPCG(seed, 0x636f6d70)), disk: simdisk.New(seed),
		clock: time.Unix(1_700_000_000, 0),
		all:   make(map[int64]*compactionRecord), byKey: make(map[string][]*compactionRecord),
		seqs: make(map[int64]int32), open: make(map[int64][]*compactionRecord),
	}
	s.cfg = LogConfig{
		SegmentBytes: int64(4+s.rng.IntN(20)) << 10, IndexIntervalBytes: 1 + s.rng.IntN(2000), Compact: true,
		DeleteRetentionMillis: int64(s.rng.IntN(3)) * 60_000, RetentionBytes: -1, RetentionMillis: -1,
	}
	s.o = Options{
		Dir: "/data", FS: s.disk,
		NewQueue:       func(disk.Mode, int) (disk.Queue, string, error) { return s.disk.NewQueue(queueDepth), "", nil },
		CommitBytesMax: 64 << 10, RingBytes: 1 << 20, WALFileBytes: 512 << 10, WALBytes: 4 << 20,
		DiskReserveBytes: 1, OpenFilesMax: 4,
		Now:  func() time.Time { return s.clock },
		Warn: func(f string, a ...any) { t.Logf("warn: "+f, a...) },
		OnFailed: func(err error) {
			if !s.disk.PowerIsOut() {
				s.fatal("directory failed: %v", err)
			}
		},
		onWindow: s.enter,
		salt: func(b []byte) {
			for i := range b {
				b[i] = byte(s.rng.Uint32())
			}
		},
		syncWorkers: 1, manual: true,
		Cleaner: func() CleanerOptions {
			o := compact.DefaultLimits()
			o.DedupeBytes = s.keys * 16 // the size of a slot
			return o
		},
	}
	s.keys = 1 << 20
	s.start()
	logs, err := s.e.CreateLogs([]LogSpec{{Topic: "compacted", Config: s.cfg}})
	if err != nil {
		s.fatal("create: %v", err)
	}
	s.l = logs[0]
	return s
}

func (s *compactionSim) fatal(format string, a ...any) {
	s.t.Helper()
	s.t.Fatalf("seed %d: %s", s.seed, fmt.Sprintf(format, a...))
}

func (s *compactionSim) start() {
	e, err := Open(s.o)
	if err != nil {
		s.fatal("open: %v", err)
	}
	s.e = e
	s.c = e.cleaner.NewWorker(nil)
	if logs := e.Logs(); len(logs) > 0 {
		s.l = logs[0]
		s.l.SetConfig(s.cfg)
		if r := e.Recovery(); s.rng.IntN(2) == 0 && len(r.Damage)+len(r.Quarantined) == 0 { // damage keeps orphan files for the repair
			e.deleteOrphanFiles(func() bool { return true })
			s.verifyFiles()
		}
	}
}

// enter is told what the engine is about to do.
func (s *compactionSim) enter(w window.ID) {
	s.window = w
	if w != window.Compaction || s.aim == 0 {
		return
	}
	if s.aim--; s.aim == 0 {
		s.armCut(1)
	}
}

// armCut lets the power go out in one of the next operations of the disk.
func (s *compactionSim) armCut(within int) {
	s.disk.CutAfter(uint64(1+s.rng.IntN(within)), func(simdisk.Op) { s.cuts[s.window]++ })
}

// verifyFiles: after the orphan files are gone, the folder holds what the log names, and what waits for the
// next checkpoint.
func (s *compactionSim) verifyFiles() {
	known := make(map[string]bool)
	for _, id := range s.l.stable.Named() {
		known[format.SegmentFile(id.Base, id.Generation, "log")], known[format.SegmentFile(id.Base, id.Generation, "index")] = true, true
	}
	names, err := s.disk.ReadDir(s.l.stable.Dir())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.fatal("%v", err)
	}
	for _, name := range names {
		if !known[name] {
			s.fatal("%s is still there", name)
		}
	}
}

// put appends a batch and remembers its records.
func (s *compactionSim) put(raw []byte, txn txnState) []*compactionRecord {
	h, err := batch.Validate(raw)
	if err != nil {
		s.fatal("test batch: %v", err)
	}
	req := AppendRequest{Batch: raw, Header: h, LeaderEpoch: max(0, s.l.LeaderEpoch())}
	if h.IsTransactional() {
		req.Origin = Coordinator // no coordinator of transactions is asked
	}
	res, err := s.l.Append(req)
	for range 100 {
		if !errors.Is(err, ErrBusy) {
			break
		}
		if err := s.e.waitRoom(s.e.shards[0].OnRoom); err != nil {
			s.fatal("room: %v", err)
		}
		res, err = s.l.Append(req)
	}
	if err != nil {
		s.fatal("append: %v", err)
	}
	var list []*compactionRecord
	var r batch.Reader
	if err := r.Reset(raw, 1<<20); err != nil {
		s.fatal("%v", err)
	}
	for {
		rec, err := r.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			s.fatal("%v", err)
		}
		m := &compactionRecord{
			offset: res.BaseOffset + int64(rec.OffsetDelta), timestamp: r.Timestamp(&rec), key: bytes.Clone(rec.Key), value: bytes.Clone(rec.Value),
			codec: h.Codec(), txn: txn, marker: h.IsControl(), appended: s.clock,
		}
		s.all[m.offset] = m
		if !m.marker && m.key != nil {
			s.byKey[string(m.key)] = append(s.byKey[string(m.key)], m)
		}
		list = append(list, m)
	}
	return list
}

func (s *compactionSim) append() {
	b := batch.NewBuilder(0, 0)
	b.SetCodec([]batch.Codec{batch.None, batch.Gzip, batch.Snappy, batch.LZ4, batch.Zstd}[s.rng.IntN(5)])
	kind := s.rng.IntN(4)
	var id int64
	switch kind {
	case 1: // idempotent
		id = 1 + s.rng.Int64N(3)
		b.SetProducer(id, 0, s.seqs[id])
	case 2, 3: // transactional
		id = 10 + s.rng.Int64N(3)
		b.SetProducer(id, 0, s.seqs[id])
		b.SetTransactional()
	}
	n := 1 + s.rng.IntN(6)
	for range n {
		var key, value []byte
		if s.rng.IntN(40) > 0 {
			key = fmt.Appendf(nil, "key-%d", s.rng.IntN(40))
		}
		if s.rng.IntN(6) > 0 {
			s.nextID++
			value = append(fmt.Appendf(nil, "value %d ", s.nextID), make([]byte, s.rng.IntN(200))...)
		}
		b.Append(s.clock.UnixMilli()+s.rng.Int64N(1000), key, value, []batch.RecordHeader{{Key: "h", Value: []byte{byte(n)}}})
	}
	if id > 0 {
		s.seqs[id] += int32(n)
	}
	if kind < 2 {
		s.put(b.Build(), txnNone)
		return
	}
	s.open[id] = append(s.open[id], s.put(b.Build(), txnOpen)...)
	if s.rng.IntN(3) == 0 {
		s.endTxn(id)
	}
}

func (s *compactionSim) endTxn(id int64) {
	marker, state := batch.Commit, txnCommitted
	if s.rng.IntN(2) == 0 {
		marker, state = batch.Abort, txnAborted
	}
	for _, r := range s.open[id] {
		r.txn = state
	}
	delete(s.open, id)
	s.put(batch.BuildMarker(0, 0, id, 0, s.clock.UnixMilli(), marker, 0), txnNone)
}

// flush makes everything durable. It stays in the ring.
func (s *compactionSim) flush() {
	for range 10_000 {
		if s.l.AckEnd() == s.l.AppendedEnd() {
			return
		}
		s.e.shards[0].Poll()
	}
}

// pump makes everything durable and moves it to segments that a checkpoint names.
func (s *compactionSim) pump() {
	s.flush()
	if err := s.e.shards[0].moves.mover.moveLog(s.l); err != nil {
		s.fatal("move: %v", err)
	}
	s.round()
}

// evict lets the ring forget the log, so that reads see the segments.
func (s *compactionSim) evict() {
	s.l.mu.Lock()
	defer s.l.mu.Unlock()
	s.l.tail.ForgetBefore(math.MaxInt64)
}

// ringStart is the first offset that reads may still get from the ring.
func (s *compactionSim) ringStart() int64 {
	s.l.mu.Lock()
	defer s.l.mu.Unlock()
	if live := s.l.tail.Live(); len(live) > 0 {
		return live[0].Base
	}
	return s.l.end
}

func (s *compactionSim) round() {
	s.l.stable.SetCheckpointDue()
	if _, err := s.e.shards[0].checkpointer.round(^uint64(0)); err != nil {
		s.fatal("round: %v", err)
	}
}

func (s *compactionSim) compact() {
	before := s.l.Segments()
	if dbg {
		p := s.cleanUpTo()
		s.t.Logf("compact: start %d ring %d end %d cleaned %+v lso %d", s.l.LogStartOffset(), s.ringStart(), s.l.AppendedEnd(), p, s.l.LastStableOffset(s.l.DurableEnd()))
		for _, g := range before {
			s.t.Logf("   %d..%d gen %d %d bytes", g.BaseOffset, g.NextOffset, g.Generation, g.Bytes)
		}
	}
	s.keys = []int64{1 << 20, 16, 40}[s.rng.IntN(3)]
	for range 100 {
		if !s.c.Step() {
			break
		}
	}
	if after := s.l.Segments(); !slices.Equal(before, after) {
		s.swaps++
	}
}

// compactAndCut lets the power go out somewhere in a compaction or in the round behind it.
func (s *compactionSim) compactAndCut() {
	if s.rng.IntN(3) == 0 {
		s.armCut(60)
	} else {
		s.aim = 1 + s.rng.IntN(3)
	}
	s.compact()
	s.aim = 0
	for range 3 {
		if !s.disk.PowerIsOut() {
			s.l.stable.SetCheckpointDue()
			_, _ = s.e.shards[0].checkpointer.round(^uint64(0))
		}
	}
	s.disk.CutAfter(0, nil)
	s.disk.Crash(s.disk.RandomPolicy())
	s.e.release()
	s.start()
}

func (s *compactionSim) reopen() {
	switch s.rng.IntN(3) {
	case 0:
		s.disk.Kill()
	case 1:
		s.disk.Crash(s.disk.RandomPolicy())
	default:
		s.round()
		s.disk.Kill()
	}
	s.e.release()
	s.start()
}

// restart kills the process and opens the directory again.
func (s *compactionSim) restart() {
	s.disk.Kill()
	s.e.release()
	s.start()
}

// present reads the whole log.
func (s *compactionSim) present() [][]byte {
	var out [][]byte
	for at := s.l.LogStartOffset(); at < s.l.AppendedEnd(); {
		spans, info, err := s.l.Read(ReadRequest{Offset: at, UpTo: s.l.AppendedEnd(), MaxBytes: 1 + s.rng.IntN(20_000), MinOne: true, MayBlock: true}, nil)
		if err != nil {
			s.fatal("read at %d: %v", at, err)
		}
		if info.NextOffset <= at {
			s.fatal("read at %d of %d made no progress", at, s.l.AppendedEnd())
		}
		b := spanBytes(s.t, spans)
		for len(b) > 0 {
			n, err := batch.PeekSize(b)
			if err != nil || n > len(b) {
				s.fatal("read at %d: torn batch", at)
			}
			if _, err := batch.Validate(b[:n]); err != nil {
				s.fatal("read at %d: %v", at, err)
			}
			out = append(out, b[:n:n])
			b = b[n:]
		}
		at = info.NextOffset
	}
	return out
}

// verify compares what is there with what may and must be.
func (s *compactionSim) verify() {
	batches := s.present()
	seen := make(map[int64]bool)
	last := int64(-1)
	lastSeq := make(map[int64]int32)
	var rebuilt *producer.State
	var epochs epoch.Cache
	var aborted index.Aborted
	for _, b := range batches {
		h, _ := batch.ParseHeader(b)
		if h.BaseOffset <= last {
			s.fatal("batch %d after offset %d", h.BaseOffset, last)
		}
		last = h.LastOffset()
		rebuilt = format.ApplyBatch(b, &h, rebuilt, &epochs, &aborted)
		if h.HasProducer() && !h.IsControl() {
			lastSeq[h.ProducerID] = h.LastSequence()
		}
		s.verifyRecords(b, seen)
	}
	start, end := s.l.LogStartOffset(), s.l.AppendedEnd()
	if start != end && last+1 != end {
		s.fatal("the last batch ends at %d, the log at %d", last+1, end)
	}
	for id, next := range s.seqs {
		if start == 0 && next > 0 && lastSeq[id] != next-1 {
			s.fatal("the newest batch of producer %d is gone: sequence %d, want %d", id, lastSeq[id], next-1)
		}
	}
	s.verifyNewest(seen, start)
	s.verifyCommittedRead(batches, start)
	s.gone = len(s.all) - len(seen)
}

func (s *compactionSim) verifyRecords(b []byte, seen map[int64]bool) {
	var r batch.Reader
	if err := r.Reset(b, 1<<20); err != nil {
		s.fatal("%v", err)
	}
	for {
		rec, err := r.Next()
		if errors.Is(err, io.EOF) {
			return
		}
		if err != nil {
			s.fatal("%v", err)
		}
		offset := r.Offset(&rec)
		want := s.all[offset]
		if want == nil || seen[offset] {
			s.fatal("record at %d was never written, or is there twice", offset)
		}
		if !bytes.Equal(rec.Key, want.key) || !bytes.Equal(rec.Value, want.value) || (rec.Value == nil) != (want.value == nil) || r.Timestamp(&rec) != want.timestamp || r.Header().Codec() != want.codec {
			s.fatal("record at %d is %q=%q at %d, was %q=%q at %d", offset, rec.Key, rec.Value, r.Timestamp(&rec), want.key, want.value, want.timestamp)
		}
		seen[offset] = true
	}
}

// verifyNewest: of each key the newest record that counts is there, and what lies in the cleaned part is
// nothing else. A record that was removed behind a skipped segment replaces no older one: that waits until the
// cleaned part includes the next record of its key.
func (s *compactionSim) verifyNewest(seen map[int64]bool, start int64) {
	cleaned := int64(0)
	if p := s.cleanUpTo().Offset; p > 0 {
		cleaned = min(p, s.ringStart())
	}
	for key, list := range s.byKey {
		var newest *compactionRecord
		newestBelow := int64(-1)
		for _, r := range list {
			if r.visible() {
				newest = r
				if r.offset < cleaned && !r.goneEarly {
					newestBelow = r.offset
				}
			}
			if r.txn == txnOpen && r.offset >= start && !seen[r.offset] {
				s.fatal("%q at %d of an open transaction is gone", key, r.offset)
			}
		}
		if newest != nil && newest.offset >= start && !seen[newest.offset] {
			if newest.value != nil || s.clock.Before(newest.appended.Add(time.Duration(s.cfg.DeleteRetentionMillis)*time.Millisecond)) {
				s.fatal("the newest record of %q, at %d, is gone", key, newest.offset)
			}
		}
		for _, r := range list {
			if r.offset < cleaned && r.offset >= start && seen[r.offset] && r.offset != newestBelow {
				s.fatal("%q at %d (%v) is still there below %d, the newest is at %d", key, r.offset, r.txn, cleaned, newestBelow)
			}
			if s.scarce && r.visible() && r.offset >= cleaned && !seen[r.offset] && seen[newest.offset] {
				r.goneEarly = true
			}
		}
	}
}

// verifyCommittedRead does what a read_committed consumer does with the aborted transactions that it is told.
func (s *compactionSim) verifyCommittedRead(batches [][]byte, start int64) {
	lso := s.l.LastStableOffset(s.l.AppendedEnd())
	from := start
	if lso > start && s.rng.IntN(2) == 0 {
		from = start + s.rng.Int64N(lso-start)
	}
	told := s.l.AbortedTxns(from, lso)
	inAborted := make(map[int64]bool)
	for _, b := range batches {
		h, _ := batch.ParseHeader(b)
		if h.NextOffset() <= from {
			continue
		}
		if h.NextOffset() > lso {
			break
		}
		for len(told) > 0 && told[0].FirstOffset <= h.LastOffset() {
			inAborted[told[0].ProducerID] = true
			told = told[1:]
		}
		if h.IsControl() {
			if marker, _, err := batch.ParseMarker(b); err == nil && marker == batch.Abort {
				delete(inAborted, h.ProducerID)
			}
			continue
		}
		hidden := h.IsTransactional() && inAborted[h.ProducerID]
		var r batch.Reader
		if err := r.Reset(b, 1<<20); err != nil {
			s.fatal("%v", err)
		}
		for {
			rec, err := r.Next()
			if err != nil {
				break
			}
			if m := s.all[r.Offset(&rec)]; m.visible() == hidden {
				s.fatal("reading from %d: record at %d (%v) is hidden: %v", from, m.offset, m.txn, hidden)
			}
		}
	}
}

func TestCompactionKeepsTheNewestOfEachKey(t *testing.T) {
	t.Parallel()
	count := len(testseed.List(seedsOf(compactionSeeds)))
	var gone, swaps, total int
	var cuts [window.Count]int
	for seed := range testseed.Range(t, seedsOf(compactionSeeds)) {
		s := newCompactionSim(t, seed)
		s.cuts = &cuts
		for range 60 {
			switch s.rng.IntN(12) {
			case 0, 1:
				s.compact()
				s.verify()
			case 2:
				s.pump()
				if s.rng.IntN(2) == 0 {
					s.evict()
				}
			case 3:
				s.clock = s.clock.Add(time.Duration(s.rng.IntN(50)) * time.Second)
			case 4:
				if s.rng.IntN(3) == 0 {
					s.pump()
					s.reopen()
					s.verify()
					break
				}
				for range 2 {
					for range 10 {
						s.append()
					}
					s.pump()
					s.compactAndCut()
					s.verify()
				}
			case 5:
				if len(s.open) > 0 {
					s.endTxn(slices.Min(slices.Collect(maps.Keys(s.open))))
				}
			case 6:
				if s.rng.IntN(6) == 0 && s.l.AppendedEnd() > 0 {
					s.pump()
					if err := s.l.SetLogStart(s.rng.Int64N(s.l.LastStableOffset(s.l.AppendedEnd()) + 1)); err != nil {
						s.fatal("log start: %v", err)
					}
				}
			default:
				for range 1 + s.rng.IntN(20) {
					s.append()
				}
			}
		}
		for _, id := range []int64{10, 11, 12} {
			if s.open[id] != nil {
				s.endTxn(id)
			}
		}
		s.pump()
		s.evict()
		s.compact()
		s.verify()
		gone, swaps, total = gone+s.gone, swaps+s.swaps, total+len(s.all)
		s.e.release()
		s.disk.Kill()
	}
	t.Logf("%d of %d records removed in %d compactions; power cuts by window %v", gone, total, swaps, cuts)
	if testseed.AreFixed() && (gone < total/4 || swaps < count) {
		t.Fatalf("only %d of %d records removed in %d compactions: the test tests too little", gone, total, swaps)
	}
	if testseed.AreFixed() && count >= 80 && cuts[window.Compaction] < cutsWanted {
		t.Errorf("only %d crashes in %v", cuts[window.Compaction], window.Compaction)
	}
}

// fill makes a segment of each list of batches; the last one stays active.
func (s *compactionSim) fill(segments ...[][]byte) {
	s.cfg.SegmentBytes = 1 << 20
	s.l.SetConfig(s.cfg)
	for i, batches := range segments {
		for _, b := range batches {
			s.put(b, txnNone)
		}
		s.pump()
		if i+1 < len(segments) {
			s.seal()
		}
		s.round()
		s.evict()
	}
}

func (s *compactionSim) seal() {
	m := s.e.shards[0].moves.mover
	s.l.stable.Lock()
	err := m.out.Seal(s.l.stable)
	s.l.stable.Unlock()
	if err != nil {
		s.fatal("seal: %v", err)
	}
}

// useGenerationsUpTo makes the log number its next file as if this process had made count of them.
func (s *compactionSim) useGenerationsUpTo(count uint64) {
	for count > 0 && s.l.stable.NextGeneration() < s.e.meta.FirstGeneration()+count {
	}
}

func (s *compactionSim) cleanUpTo() compact.Point { return s.e.cleaner.CleanUpTo(&s.l.clean) }

func one(timestamp int64, key, value string) []byte {
	b := batch.NewBuilder(0, 0)
	var v []byte
	if value != "" {
		v = []byte(value)
	}
	b.Append(timestamp, []byte(key), v, nil)
	return b.Build()
}

func (s *compactionSim) offsets() []int64 {
	seen := make(map[int64]bool)
	for _, b := range s.present() {
		s.verifyRecords(b, seen)
	}
	var list []int64
	for offset := range seen {
		list = append(list, offset)
	}
	slices.Sort(list)
	return list
}

func TestACompactedLogMayStartAtItsEnd(t *testing.T) {
	s := newCompactionSim(t, 1)
	s.fill(rewrites("a", 2), rewrites("a", 1))
	must.OK(t, s.l.SetLogStart(3))
	s.compact()
	s.verify()
	s.restart()
	s.fill(rewrites("a", 2), nil)
	s.compact()
	if got := s.offsets(); !slices.Equal(got, []int64{4}) {
		t.Errorf("the records %v are left", got)
	}
}

func TestTombstonesStayForDeleteRetention(t *testing.T) {
	s := newCompactionSim(t, 1)
	s.cfg.DeleteRetentionMillis = 60_000
	tail := [][]byte{one(0, "z", "end")}
	s.fill([][]byte{one(0, "a", "1"), one(0, "b", "1"), one(0, "a", "")}, [][]byte{one(0, "c", "1")}, tail)
	s.c.Step()
	if got := s.offsets(); !slices.Equal(got, []int64{1, 2, 3, 4}) {
		t.Fatalf("after the first compaction: %v", got)
	}
	s.round()
	s.clock = s.clock.Add(59 * time.Second)
	s.fill([][]byte{one(0, "d", "1")}, tail) // something dirty, so that the log is due
	s.c.Step()
	if got := s.offsets(); !slices.Contains(got, 2) {
		t.Fatalf("the tombstone went too early: %v", got)
	}
	s.round()
	s.clock = s.clock.Add(2 * time.Second)
	s.fill([][]byte{one(0, "e", "1")}, tail)
	s.c.Step()
	if got := s.offsets(); slices.Contains(got, 2) || !slices.Contains(got, 1) {
		t.Fatalf("after the delete horizon: %v", got)
	}
}

// TestTombstoneStaysAfterItHasDeleted: a pass whose map of keys was full before it came to a tombstone has not deleted anything for it. Only the next one
// does, and consumers who have read the old value need delete.retention.ms from then on.
func TestTombstoneStaysAfterItHasDeleted(t *testing.T) {
	s := newCompactionSim(t, 1)
	s.cfg.DeleteRetentionMillis, s.cfg.MinCleanableRatio = 60_000, 0.01
	s.keys = 16
	batches := [][]byte{one(0, "a", "1")}
	for i := range 20 {
		batches = append(batches, one(0, fmt.Sprint(i), "1"))
	}
	s.fill(append(batches, one(0, "a", "")), [][]byte{one(0, "z", "1")})
	if !s.c.Step() || !slices.Contains(s.offsets(), 0) {
		t.Fatal("the first pass came to the tombstone: this tests nothing")
	}
	s.clock = s.clock.Add(2 * time.Minute)
	s.compact()
	if got := s.offsets(); slices.Contains(got, 0) || !slices.Contains(got, 21) {
		t.Fatalf("the tombstone at 21 went with the value that it deletes: %v", got)
	}
}

// TestCompactedBatchStillFitsIntoACommit: the delete horizon makes each record's timestamp longer. A replica that copies the log has to take the batch.
func TestCompactedBatchStillFitsIntoACommit(t *testing.T) {
	t.Parallel()
	s := newCompactionSim(t, 1)
	b := batch.NewBuilder(0, 0)
	s.cfg.DeleteRetentionMillis = 60_000
	for i := range 5000 {
		b.Append(0, fmt.Appendf(nil, "%04d", i), nil, nil)
	}
	s.fill([][]byte{b.Build(), one(0, "0000", "1")}, [][]byte{one(0, "z", "1")})
	s.compact()
	for _, b := range s.present() {
		if most := s.e.CommitBatchBytes(); len(b) > most {
			t.Fatalf("a batch has %d bytes, %d can be appended", len(b), most)
		}
	}
}

// TestGenerationsAreNotReusedAfterAMillionSegments: a compaction would write over the file that it reads, and delete it then.
func TestGenerationsAreNotReusedAfterAMillionSegments(t *testing.T) {
	s := newCompactionSim(t, 1)
	s.fill([][]byte{one(0, "a", "1"), one(0, "b", "1")}, [][]byte{one(0, "a", "2")}, [][]byte{one(0, "z", "1")})
	s.useGenerationsUpTo(1 << 20)
	s.compact()
	s.round()
	s.kill()
	if got := s.offsets(); !slices.Equal(got, []int64{1, 2, 3}) {
		t.Fatalf("after the compaction: %v", got)
	}
}

// TestGenerationsAreKnownToMeta: log check, also that of earlier versions, takes others for files of a later start.
func TestGenerationsAreKnownToMeta(t *testing.T) {
	s := newCompactionSim(t, 1)
	for _, count := range []uint64{0, 1 << 20} {
		s.useGenerationsUpTo(count)
		s.fill([][]byte{one(0, "a", "1")})
		s.round()
	}
	s.kill()
	s.fill([][]byte{one(0, "a", "2")})
	s.round()
	newest := uint64(0)
	for _, g := range s.l.Segments() {
		if g.Generation <= newest || g.Generation>>20 > s.e.meta.Incarnation {
			t.Errorf("generation %d of incarnation %d comes after %d; the directory is at incarnation %d", g.Generation, g.Generation>>20, newest, s.e.meta.Incarnation)
		}
		newest = g.Generation
	}
}

func TestCompactionLeavesCleanSegmentsAlone(t *testing.T) {
	s := newCompactionSim(t, 1)
	s.cfg.SegmentBytes = 1
	big := string(bytes.Repeat([]byte("x"), 40_000))
	s.fill([][]byte{one(0, "a", big)}, [][]byte{one(0, "b", big)}, [][]byte{one(0, "c", big)}, [][]byte{one(0, "d", "")})
	s.cfg.SegmentBytes = 50_000 // so that no two of them fit into one
	s.l.SetConfig(s.cfg)
	before := s.l.Segments()
	if !s.c.Step() {
		t.Fatal("not due")
	}
	if after := s.l.Segments(); !slices.Equal(before, after) {
		t.Fatalf("segments that lose nothing were rewritten:\n%v\n%v", before, after)
	}
	if s.c.Step() {
		t.Fatal("due again without news")
	}
}

// TestCleanLogIsNotCompactedAgainAfterARestart: a large topic would be read from its beginning after each one.
func TestCleanLogIsNotCompactedAgainAfterARestart(t *testing.T) {
	s := newCompactionSim(t, 1)
	big := string(bytes.Repeat([]byte("x"), 40_000))
	twice := func(key string) [][]byte { return [][]byte{one(0, key, "old"), one(0, key, big)} }
	s.fill(twice("a"), twice("b"), twice("c"), twice("d"))
	s.cfg.SegmentBytes = 50_000 // so that no two of them fit into one
	s.l.SetConfig(s.cfg)
	s.e.Compact()
	clean := s.cleanUpTo()
	s.round()
	s.restart()
	if s.c.Step() {
		t.Fatalf("due again after the restart, though it was clean up to %d", clean.Offset)
	}
	if s.cleanUpTo() != clean {
		t.Fatalf("clean up to %v before the restart, %v after it", clean, s.cleanUpTo())
	}
}

// TestTruncatedLogIsCleanUpToItsNewEndAtMost: what comes in the place of the records that were cut has not been cleaned. A disk that is full
// keeps the old index of their segment, which says that it has.
func TestTruncatedLogIsCleanUpToItsNewEndAtMost(t *testing.T) {
	s := newCompactionSim(t, 1)
	s.fill([][]byte{one(0, "a", "1"), one(0, "b", "1"), one(0, "b", "2"), one(0, "c", "1")}, [][]byte{one(0, "d", "1")})
	s.e.Compact()
	s.round()
	if want := []int64{0, 2, 3, 4}; !slices.Equal(s.offsets(), want) || s.cleanUpTo().Offset != 4 {
		t.Fatalf("%v are left, clean up to %d", s.offsets(), s.cleanUpTo().Offset)
	}
	s.disk.SetFaults(func(op simdisk.Op) simdisk.Fault {
		if op.Kind == simdisk.Write && strings.HasSuffix(op.Path, ".index"+disk.TempSuffix) {
			return simdisk.Fault{Err: syscall.ENOSPC}
		}
		return simdisk.Fault{}
	})
	if err := s.l.Truncate(3, 0); err != nil {
		t.Fatal(err)
	}
	clear(s.byKey)
	s.fill([][]byte{one(0, "a", "2")}, [][]byte{one(0, "e", "1")})
	s.restart()
	s.disk.SetFaults(nil)
	s.e.Compact()
	if want := []int64{2, 3, 4}; !slices.Equal(s.offsets(), want) {
		t.Fatalf("%v are left, want %v", s.offsets(), want)
	}
}

// TestCompactionKeepsTheBeginningOfEachEpoch: a replica that copies the log has to know where the leader's epochs began. As the next leader it would
// have others cut what was committed in an epoch that it has never heard of.
func TestCompactionKeepsTheBeginningOfEachEpoch(t *testing.T) {
	s := newCompactionSim(t, 1)
	for epoch := range int32(4) {
		if err := s.l.BeginEpoch(epoch); err != nil {
			t.Fatal(err)
		}
		for i, key := range []string{"a", "b", fmt.Sprint(epoch / 3)} { // nothing is left of epoch 1 and 2 but a key of the third
			raw := one(int64(i), key, "v")
			h, _ := batch.ParseHeader(raw)
			appendIn(t, s.l, epoch, raw, h)
		}
		s.pump()
		s.seal()
	}
	s.round()
	s.evict()
	s.compact()
	copied, err := s.e.CreateLogs([]LogSpec{{Topic: "copy", Partition: 1}})
	if err != nil {
		t.Fatal(err)
	}
	for _, b := range s.present() {
		if err := copied[0].AppendAt(copied[0].AppendedEnd(), b, -1); err != nil {
			t.Fatal(err)
		}
	}
	if got, want := copied[0].epochs.Entries(), s.l.epochs.Entries(); !slices.Equal(got, want) {
		t.Fatalf("a copy of the log has the epochs %v, not %v", got, want)
	}
}

func TestCompactionJoinsSmallSegments(t *testing.T) {
	s := newCompactionSim(t, 1)
	s.fill([][]byte{one(0, "a", "1")}, [][]byte{one(0, "a", "2")}, [][]byte{one(0, "b", "1")}, [][]byte{one(0, "a", "3")})
	s.c.Step()
	after := s.l.Segments()
	if len(after) != 2 || after[0].BaseOffset != 0 || after[0].NextOffset != 3 {
		t.Fatalf("%+v", after)
	}
	// Everything reads as before over the holes, and the old files are gone after the checkpoint.
	if got := s.offsets(); !slices.Equal(got, []int64{1, 2, 3}) {
		t.Fatalf("%v", got)
	}
	s.round()
	s.round()
	names, err := s.disk.ReadDir(s.l.stable.Dir())
	if err != nil {
		t.Fatal(err)
	}
	files := 0
	for _, name := range names {
		if len(name) > 4 && name[len(name)-4:] == ".log" {
			files++
		}
	}
	if files != 1 { // the active one has not filled a block
		t.Fatalf("files: %v", names)
	}
}

func TestIdleLogIsCleanedWithinMaxCompactionLag(t *testing.T) {
	s := newCompactionSim(t, 1)
	s.cfg.MaxCompactionLagMillis, s.cfg.MinCleanableRatio = 60_000, 0.99
	s.fill([][]byte{one(0, "a", "1"), one(0, "a", "2"), one(0, "b", "1"), one(0, "b", "2")})
	s.clock = s.clock.Add(59 * time.Second)
	if s.c.Step() {
		t.Fatal("too early")
	}
	s.clock = s.clock.Add(2 * time.Second)
	for range 3 {
		s.c.Step()
		s.round()
		s.clock = s.clock.Add(compact.DefaultLimits().Backoff)
	}
	if got := s.offsets(); !slices.Equal(got, []int64{1, 3}) {
		t.Fatalf("%v", got)
	}
	if s.l.AppendedEnd() != 4 || s.l.Segments()[0].NextOffset != 4 {
		t.Fatalf("the log's end moved: %+v", s.l.Segments())
	}
	// The next batch goes on where the log ended.
	s.fill([][]byte{one(0, "a", "3")})
	s.verify()
	if got := s.offsets(); !slices.Equal(got, []int64{1, 3, 4}) {
		t.Fatalf("%v", got)
	}
}

// TestCompactionWaitsAfterAStartWithAnotherClock: by a wrong one every tombstone is older than delete.retention.ms.
func TestCompactionWaitsAfterAStartWithAnotherClock(t *testing.T) {
	s := newCompactionSim(t, 1)
	s.fill([][]byte{one(0, "a", "1")}, [][]byte{one(0, "a", "2")}, [][]byte{one(0, "z", "1")})
	s.e.ApplyRetention()
	s.clock = s.clock.Add(30 * 24 * time.Hour)
	s.kill()
	for _, want := range [][]int64{{0, 1, 2}, {1, 2}} {
		s.compact()
		if got := s.offsets(); !slices.Equal(got, want) {
			t.Fatalf("after %v: %v, want %v", s.clock.Sub(s.e.opened), got, want)
		}
		s.clock = s.clock.Add(clockPatience)
	}
}

// A log with little traffic has everything in the ring. It is compacted all the same, and readers see that.
func TestLogInTheRingIsCompacted(t *testing.T) {
	for name, due := range map[string]func(*compactionSim){
		"old":                          func(s *compactionSim) { s.clock = s.clock.Add(time.Minute) },
		"of a clock that was set back": func(s *compactionSim) { s.clock = s.clock.Add(-time.Hour) },
		"more than a segment": func(s *compactionSim) {
			s.cfg.SegmentBytes = 1
			s.l.SetConfig(s.cfg)
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newCompactionSim(t, 1)
			s.cfg.SegmentBytes, s.cfg.SegmentMillis = 1<<20, 60_000
			s.l.SetConfig(s.cfg)
			for _, b := range [][]byte{one(0, "a", "1"), one(0, "a", "2"), one(0, "b", "1"), one(0, "b", "2"), one(0, "c", "1")} {
				s.put(b, txnNone)
			}
			s.flush()
			if s.c.Step(); len(s.l.Segments()) != 0 {
				t.Fatalf("too early: %+v", s.l.Segments())
			}
			due(s)
			for range 3 {
				s.c.Step()
				s.round()
				s.clock = s.clock.Add(compact.DefaultLimits().Backoff)
			}
			if got := s.offsets(); !slices.Equal(got, []int64{1, 3, 4}) {
				t.Fatalf("%v", got)
			}
			s.verify()
		})
	}
}

func TestCompactionStopsAtDamage(t *testing.T) {
	s := newCompactionSim(t, 1)
	warned := 0
	s.e.o.Warn = func(string, ...any) { warned++ }
	s.fill([][]byte{one(0, "a", "1"), one(0, "a", "2")}, [][]byte{one(0, "b", "1")})
	g := s.l.Segments()[0]
	if err := s.disk.Rot(g.Path, 70, 3); err != nil {
		t.Fatal(err)
	}
	if !s.c.Step() || warned != 1 {
		t.Fatalf("%d warnings", warned)
	}
	if after := s.l.Segments()[0]; after != g {
		t.Fatalf("a damaged segment was replaced: %+v", after)
	}
	if s.c.Step() {
		t.Fatal("tried again at once")
	}
}

// TestCompactionLeavesQuarantinedLogsAlone: one that lacks the file of its active segment cannot end that segment, and must not end the directory.
func TestCompactionLeavesQuarantinedLogsAlone(t *testing.T) {
	s := newCompactionSim(t, 1)
	s.fill([][]byte{one(0, "a", string(make([]byte, 2*format.BlockSize)))})
	s.disk.Kill()
	s.e.release()
	if err := s.disk.Remove(s.l.Segments()[0].Path); err != nil {
		t.Fatal(err)
	}
	s.start()
	s.clock = s.clock.Add(30 * 24 * time.Hour)
	s.c.Step()
	if s.l.Quarantined() == "" || s.e.Failed() != nil {
		t.Fatalf("quarantined: %q, failed: %v", s.l.Quarantined(), s.e.Failed())
	}
}

func TestCompactionKeepsRecordsThatCannotBeRead(t *testing.T) {
	s := newCompactionSim(t, 1)
	good := one(0, "a", "1")
	b := batch.NewBuilder(0, 0)
	b.Append(0, []byte("a"), []byte("v"), nil)
	bad := b.Build()
	bad[61] = 0x7f // the record's length; the CRC is made right again
	batch.SetMaxTimestamp(bad, 5)
	h, err := batch.Validate(bad)
	if err != nil {
		t.Fatal(err)
	}
	s.fill([][]byte{good})
	if _, err := s.l.Append(AppendRequest{Batch: bad, Header: h}); err != nil {
		t.Fatal(err)
	}
	s.fill([][]byte{one(0, "a", "2")}, [][]byte{one(0, "z", "")})
	if !s.c.Step() {
		t.Fatal("not due")
	}
	var bases []int64
	for _, b := range s.present() {
		if h, _ := batch.ParseHeader(b); h.NumRecords > 0 {
			bases = append(bases, h.BaseOffset)
		}
	}
	if !slices.Equal(bases, []int64{1, 2, 3}) {
		t.Fatalf("batches %v", bases)
	}
}

// What was sealed for the compaction itself is cleaned as soon as a round has flushed it, and not a whole backoff later.
func TestFreshSegmentsAreCleanedSoon(t *testing.T) {
	s := newCompactionSim(t, 1)
	s.fill([][]byte{one(0, "a", "1"), one(0, "a", "2")})
	s.seal()
	if s.c.Step(); !s.e.cleaner.IsSoon() || s.e.cleaner.IsSoon() {
		t.Fatal("it is not worth another look, or more than one")
	}
	s.round()
	s.clock = s.clock.Add(compact.FlushWait)
	if !s.c.Step() {
		t.Fatal("not due")
	}
	if got := s.offsets(); !slices.Equal(got, []int64{1}) {
		t.Fatalf("%v", got)
	}
}

func TestTruncationUnderCompactionIsNoticed(t *testing.T) {
	s := newCompactionSim(t, 1)
	s.fill([][]byte{one(0, "a", "old")}, [][]byte{one(0, "a", "new")}, [][]byte{one(0, "b", "1")})
	truncated := false
	s.e.o.onWindow = func(w window.ID) {
		if w == window.Compaction && !truncated { // the keys are known, and the new file is being written
			truncated = true
			must.OK(t, s.l.Truncate(1, 0)) // the newer record goes away
		}
	}
	if s.c.Step(); !truncated {
		t.Fatal("nothing was compacted")
	}
	if got := s.offsets(); !slices.Equal(got, []int64{0}) {
		t.Fatalf("%v", got)
	}
}

// Appends, reads and compactions at the same time, on real threads and files.
func TestCompactionWhileTheLogIsInUse(t *testing.T) {
	t.Parallel()
	o := testOptions(t)
	e := mustOpen(t, o)
	logs, err := e.CreateLogs([]LogSpec{{Topic: "compacted", Config: LogConfig{Compact: true, SegmentBytes: 64 << 10, RetentionBytes: -1, RetentionMillis: -1}}})
	if err != nil {
		t.Fatal(err)
	}
	l := logs[0]
	const keys, batches = 50, 3000
	done := make(chan struct{})
	var group sync.WaitGroup
	group.Go(func() {
		for {
			select {
			case <-done:
				return
			default:
				e.Compact()
			}
		}
	})
	group.Go(func() {
		for {
			select {
			case <-done:
				return
			default:
				readNewest(t, l)
			}
		}
	})
	want := make(map[string]string)
	for i := range batches {
		b := batch.NewBuilder(0, 0)
		for k := range 3 {
			key := fmt.Sprintf("key-%d", (i*7+k)%keys)
			want[key] = fmt.Sprintf("%d-%d-%s", i, k, bytes.Repeat([]byte("."), i%300))
			b.Append(int64(i), []byte(key), []byte(want[key]), nil)
		}
		raw := b.Build()
		h, _ := batch.ParseHeader(raw)
		appendOne(t, l, raw, h)
	}
	awaitAck(t, l, l.AppendedEnd())
	close(done)
	group.Wait()
	for range 2 {
		if got := readNewest(t, l); !maps.Equal(got, want) {
			t.Fatalf("%d keys, want %d", len(got), len(want))
		}
		size := l.SizeBytes()
		e.Compact()
		t.Logf("%d bytes, %d after the last compaction", size, l.SizeBytes())
		mustClose(t, e)
		e = mustOpen(t, o)
		l = e.Logs()[0]
	}
	mustClose(t, e)
}

// TestCompactorsFollowTheirSettings: a change counts at once, not only when the old backoff is over.
func TestCompactorsFollowTheirSettings(t *testing.T) {
	t.Parallel()
	var cleaner atomic.Pointer[CleanerOptions]
	set := func(threads int, backoff time.Duration) {
		o := compact.DefaultLimits()
		o.Threads, o.Backoff = threads, backoff
		cleaner.Store(&o)
	}
	set(1, time.Hour)
	o := testOptions(t)
	o.Cleaner = func() CleanerOptions { return *cleaner.Load() }
	e := mustOpen(t, o)
	specs := make([]LogSpec, 5)
	for i := range specs {
		specs[i] = LogSpec{Topic: "compacted", Partition: int32(i), Config: LogConfig{Compact: true, SegmentMillis: 1, RetentionBytes: -1, RetentionMillis: -1}}
	}
	logs, err := e.CreateLogs(specs)
	if err != nil {
		t.Fatal(err)
	}
	for _, l := range logs {
		for range 3 {
			raw := one(0, "a", "1")
			h, _ := batch.ParseHeader(raw)
			appendOne(t, l, raw, h)
		}
		awaitAck(t, l, l.AppendedEnd())
	}
	set(3, time.Millisecond)
	cleaned := func(l *Log) bool {
		return e.cleaner.CleanUpTo(&l.clean).Offset == l.AppendedEnd()
	}
	for _, l := range logs {
		for !cleaned(l) {
			time.Sleep(time.Millisecond)
		}
	}
	mustClose(t, e)
}

// readNewest reads the whole log and returns the last value of each key.
func readNewest(t *testing.T, l *Log) map[string]string {
	got := make(map[string]string)
	var r batch.Reader
	end := l.AppendedEnd()
	for at := l.LogStartOffset(); at < end; {
		spans, info, err := l.Read(ReadRequest{Offset: at, UpTo: end, MaxBytes: 256 << 10, MinOne: true, MayBlock: true}, nil)
		if err != nil || info.NextOffset <= at {
			t.Errorf("read at %d of %d: next %d, %v", at, end, info.NextOffset, err)
			return got
		}
		for b := spanBytes(t, spans); len(b) > 0; {
			n, err := batch.PeekSize(b)
			if err != nil || n > len(b) {
				t.Errorf("torn batch at %d", at)
				return got
			}
			if err := r.Reset(b[:n], 1<<20); err != nil {
				t.Error(err)
				return got
			}
			for {
				rec, err := r.Next()
				if errors.Is(err, io.EOF) {
					break
				}
				if err != nil {
					t.Error(err)
					return got
				}
				got[string(rec.Key)] = string(rec.Value)
			}
			b = b[n:]
		}
		at = info.NextOffset
	}
	return got
}
