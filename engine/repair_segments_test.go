package engine

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"millrace/engine/batch"
	"millrace/engine/disk"
	"millrace/engine/disk/simdisk"
	"millrace/engine/epoch"
	"millrace/engine/format"
	"millrace/engine/index"
	"millrace/engine/offline"
	"millrace/engine/producer"
)

// batchOnDisk is a batch of a log, and where it lies.
type batchOnDisk struct {
	path       string // "" while only the WAL or the checkpoint has it
	pos        int64
	raw        []byte
	base, next int64
	hurt       bool
}

// damagedLog is a log in segments, and the list of its batches.
type damagedLog struct {
	*compactionSim
	rng     *rand.Rand
	batches []batchOnDisk
	end     int64
	bad     map[string]bool // sectors that cannot be read
	done    []string
}

func newDamagedLog(t *testing.T, seed uint64) *damagedLog {
	d := &damagedLog{compactionSim: newCompactionSim(t, seed), rng: rand.New(rand.NewPCG(seed, 99)), bad: make(map[string]bool)}
	d.cfg.Compact = seed%3 == 0
	d.l.SetConfig(d.cfg)
	for epoch := range int32(4) {
		if err := d.l.BeginEpoch(epoch + 1); err != nil {
			t.Fatal(err)
		}
		for range 40 + d.rng.IntN(100) {
			d.append()
		}
		if epoch < 3 || d.rng.IntN(2) == 0 { // else the WAL has the rest
			d.pump()
		}
		if d.cfg.Compact {
			d.evict()
			d.compact()
			d.round()
		}
	}
	if d.rng.IntN(4) == 0 {
		if err := d.l.SetLogStart(d.rng.Int64N(d.l.AppendedEnd() / 2)); err != nil {
			t.Fatal(err)
		}
	}
	d.flush()
	d.stop()
	d.start()
	d.end = d.l.AppendedEnd()
	for _, raw := range readAll(t, d.l, d.l.LogStartOffset()) {
		h := mustHeader(t, raw)
		d.batches = append(d.batches, batchOnDisk{raw: raw, base: h.BaseOffset, next: h.NextOffset()})
	}
	d.stop()
	d.locate()
	return d
}

func (d *damagedLog) stop() {
	d.e.release()
	d.disk.Kill()
}

// locate finds the batches in the segments.
func (d *damagedLog) locate() {
	_, _, entries := checkpointOf(d.t, d.disk, d.o.Dir)
	for _, e := range entries {
		for i := range e.Segments {
			if g := &e.Segments[i]; g.HasFile {
				d.locateIn(e, g)
			}
		}
	}
}

func (d *damagedLog) locateIn(e *format.LogEntry, g *format.SegmentEntry) {
	path := filepath.Join(d.o.Dir, format.LogsName, format.LogDir(e.Topic, e.Partition, e.LogID), g.FileName("log"))
	raw, err := disk.ReadFile(d.disk, path, 1<<30)
	if err != nil {
		d.t.Fatal(err)
	}
	size := g.Size
	if !g.Sealed {
		size = e.Written
		raw = append(raw[:size:size], e.Tail...)
	}
	for pos := int64(0); pos < size; {
		h := mustHeader(d.t, raw[pos:])
		if at, ok := slices.BinarySearchFunc(d.batches, h.BaseOffset, func(p batchOnDisk, o int64) int { return int(p.base - o) }); ok {
			d.batches[at].path, d.batches[at].pos = path, pos
		}
		pos += int64(h.Size())
	}
}

// hurt damages one place of a segment.
func (d *damagedLog) hurt() {
	var inFiles []*batchOnDisk
	for i := range d.batches {
		if d.batches[i].path != "" {
			inFiles = append(inFiles, &d.batches[i])
		}
	}
	b := inFiles[d.rng.IntN(len(inFiles))]
	info, err := d.disk.Stat(b.path)
	if err != nil {
		return // it was removed
	}
	from := b.pos + d.rng.Int64N(min(int64(len(b.raw)), info.Size-b.pos)) // the last one may end in the checkpoint
	to := from + 1
	switch kind := d.rng.IntN(6); kind {
	case 0, 1:
		if kind == 1 {
			from = min(b.pos+8+d.rng.Int64N(batch.HeaderSize-8), info.Size-1) // no checksum covers the base offset: see TestRepairFindsAWrongBaseOffset
		} else if from < b.pos+8 {
			from = b.pos + 8
		}
		if from >= info.Size {
			return // the file ends within the base offset
		}
		to = from + 1
		err = d.disk.Rot(b.path, from, d.rng.IntN(8))
	case 2, 3:
		to = min(from+1+d.rng.Int64N(2500), info.Size)
		for at := from; at < to && err == nil; at++ {
			err = d.disk.Overwrite(b.path, at, byte(d.rng.Uint32())*byte(kind-2))
		}
	case 4:
		from -= from % format.BlockSize
		to = from + format.BlockSize
		d.bad[fmt.Sprint(b.path, from)] = true
	case 5:
		if d.rng.IntN(4) > 0 {
			return
		}
		from, to = 0, info.Size
		if err = d.disk.Remove(b.path); err == nil {
			err = d.disk.SyncDir(filepath.Dir(b.path))
		}
	}
	if err != nil {
		d.t.Fatal(err)
	}
	d.done = append(d.done, fmt.Sprintf("%s: bytes %d to %d", b.path, from, to-1))
	for _, o := range inFiles {
		if o.path == b.path && o.pos < to && o.pos+int64(len(o.raw)) > from {
			o.hurt = true
		}
	}
}

// fault fails the reads of bad sectors. A write replaces the sector, as on a disk: otherwise it would damage batches that hurt has not marked.
func (d *damagedLog) fault(op simdisk.Op) simdisk.Fault {
	for at := disk.AlignUp(op.Off); op.Kind == simdisk.Write && at+format.BlockSize <= op.Off+int64(op.Len); at += format.BlockSize {
		delete(d.bad, fmt.Sprint(op.Path, at))
	}
	for at := op.Off - op.Off%format.BlockSize; op.Kind == simdisk.Read && at < op.Off+int64(op.Len); at += format.BlockSize {
		if d.bad[fmt.Sprint(op.Path, at)] {
			return simdisk.Fault{Err: syscall.EIO}
		}
	}
	return simdisk.Fault{}
}

// TestRepairLosesOnlyWhatIsDamaged: whatever is damaged in the segments of whatever log, every other batch is there afterwards, at its offset, also what
// only the WAL has. What is gone is said.
func TestRepairLosesOnlyWhatIsDamaged(t *testing.T) {
	t.Parallel()
	lost, interrupted := 0, 0
	eachCheckSeed(t, func(t *testing.T, seed uint64) {
		d := newDamagedLog(t, seed)
		for range 1 + d.rng.IntN(5) {
			d.hurt()
		}
		d.disk.SetFaults(d.fault)
		if seed%5 == 2 { // the operator started it again first
			d.start()
			d.round()
			d.stop()
		}
		if seed%4 == 1 { // a power cut in the middle of the repair
			d.disk.CutAfter(uint64(1+d.rng.IntN(30)), func(simdisk.Op) { interrupted++ })
		}
		r, err := repairDir(context.Background(), d.o, true)
		if r != nil {
			d.done = append(d.done, fmt.Sprintf("\nbefore: %v\ndone: %v\nlost: %v", r.Before.Problems, r.Actions, r.Lost))
		}
		ranges := []offline.LostRange{}
		if r != nil {
			ranges = r.Lost
		}
		if d.disk.PowerIsOut() {
			d.disk.Crash(d.disk.RandomPolicy())
			if r, err = repairDir(context.Background(), d.o, true); err == nil {
				ranges = append(ranges, r.Lost...)
			}
		}
		d.disk.CutAfter(0, nil)
		if err != nil {
			t.Fatalf("seed %d: %v\n%v", seed, err, d.done)
		}
		if again, err := repairDir(context.Background(), d.o, true); err != nil || len(again.Before.Problems) > 0 {
			t.Fatalf("seed %d: there is more to repair: %+v, %v\n%v", seed, again, err, d.done)
		}
		d.start()
		d.verify(ranges)
		for i := range d.batches {
			if d.batches[i].hurt {
				lost++
			}
		}
		for range 20 {
			d.append()
		}
		d.pump()
		d.stop()
		if c, err := offline.Check(d.disk, d.o.Dir); err != nil || len(c.Problems) > 0 {
			t.Errorf("seed %d: %+v, %v\n%v", seed, c, err, d.done)
		}
	})
	t.Logf("%d batches were lost, %d repairs interrupted", lost, interrupted)
}

// verify compares the log with the list.
func (d *damagedLog) verify(lost []offline.LostRange) {
	t := d.t
	got := make(map[int64][]byte)
	next := d.l.LogStartOffset()
	for _, raw := range readAll(t, d.l, next) {
		h := mustHeader(t, raw)
		if h.BaseOffset > next && !d.cfg.Compact {
			t.Fatalf("seed %d: nothing stands for offsets %d to %d\n%v", d.seed, next, h.BaseOffset-1, d.done)
		}
		got[h.BaseOffset] = raw
		next = h.NextOffset()
	}
	if d.l.AppendedEnd() != d.end {
		t.Fatalf("seed %d: the log ends at %d, it was %d\n%v", d.seed, d.l.AppendedEnd(), d.end, d.done)
	}
	for i, b := range d.batches {
		there := bytes.Equal(got[b.base], b.raw)
		said := slices.ContainsFunc(lost, func(r offline.LostRange) bool { return r.GoesOn && r.From < b.next && r.To > b.base })
		if there {
			delete(got, b.base)
		}
		// Between two whose headers are gone nothing tells where a batch begins: see search.
		alone := i > 0 && d.batches[i-1].hurt && i+1 < len(d.batches) && d.batches[i+1].hurt
		switch {
		case there && said:
			t.Fatalf("seed %d: offsets %d to %d are said to be lost, and are there\n%v", d.seed, b.base, b.next-1, d.done)
		case !there && !said:
			t.Fatalf("seed %d: offsets %d to %d are lost, and nobody says so\n%v", d.seed, b.base, b.next-1, d.done)
		case !there && !b.hurt && !alone:
			t.Fatalf("seed %d: offsets %d to %d were not damaged, and are lost\n%v", d.seed, b.base, b.next-1, d.done)
		}
	}
	markers := make(map[int64]bool)
	for base, raw := range got {
		h := mustHeader(t, raw)
		if h.NumRecords > 0 && !h.IsControl() {
			t.Fatalf("seed %d: offset %d has records that nobody wrote\n%v", d.seed, base, d.done)
		}
		markers[base] = h.IsControl()
	}
	for _, b := range d.batches {
		markers[b.base] = markers[b.base] || mustHeader(t, b.raw).IsControl()
	}
	for _, txn := range d.l.aborted.Entries() {
		if txn.LastOffset >= d.l.LogStartOffset() && !markers[txn.LastOffset] {
			t.Fatalf("seed %d: the transaction of producer %d that was aborted at offset %d does not end\n%v", d.seed, txn.ProducerID, txn.LastOffset, d.done)
		}
	}
	d.verifyCopy()
}

// verifyCopy takes the log for what a replica has copied, which knows the producers from the batches alone.
func (d *damagedLog) verifyCopy() {
	var copied *producer.State
	var epochs epoch.Cache
	var aborted index.Aborted
	for _, raw := range readAll(d.t, d.l, d.l.LogStartOffset()) {
		h := mustHeader(d.t, raw)
		copied = format.ApplyBatch(raw, h, copied, &epochs, &aborted)
	}
	if copied == nil || d.l.LogStartOffset() > 0 {
		return // transactions may have begun before
	}
	open := func(s *producer.State) (ids []int64) {
		for _, p := range s.Entries() {
			if p.TxnStartOffset >= 0 {
				ids = append(ids, p.ProducerID)
			}
		}
		return ids
	}
	lost := slices.ContainsFunc(d.batches, func(b batchOnDisk) bool { return b.hurt })
	for _, id := range open(copied) {
		if !slices.Contains(open(d.l.producers), id) {
			d.t.Errorf("seed %d: a copy of the log takes the transaction of producer %d for open (damaged: %t)\n%v", d.seed, id, lost, d.done)
		}
	}
}
