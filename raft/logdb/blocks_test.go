package logdb

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"slices"
	"syscall"
	"testing"

	"millrace/engine/disk"
	"millrace/engine/disk/simdisk"
	"millrace/internal/testkit/must"
	"millrace/internal/testkit/testseed"
)

// garbling returns a random power cut that also garbles half of the blocks in flight.
func garbling(d *simdisk.Disk) simdisk.Policy {
	p := d.RandomPolicy()
	p.Garble = 0.5
	return p
}

// journalOf080 returns what smallJournal returned in release 0.8.0. The file is never made again.
func journalOf080(t testing.TB) []byte { return must.Get(os.ReadFile("testdata/journal-0.8.0")) }

// asPacked returns a file as versions up to 0.8.0 see it: they ignore the byte that announces the blocks.
func asPacked(b []byte) []byte {
	h := must.Get(parseFileHeader(b))
	h.packed = true
	return slices.Concat(h.append(nil), b[sectorSize:])
}

// garbledLives cuts the power several times. It returns the first damage of either file, or the first loss.
func garbledLives(seed uint64, packed bool) (damage, loss error) {
	d, rng := simdisk.New(seed), rand.New(rand.NewPCG(seed, 6))
	o, l := crashOptions(d, seed), newLedger()
	o.packed = packed
	for range 5 {
		d.CutAfter(1+rng.Uint64N(160), nil)
		if err := live(d, o, l, rng); err != nil {
			return damage, err
		}
		d.Crash(garbling(d))
		for _, name := range []string{journalName, copyName} {
			if _, err := replayFile(&o, name); damage == nil && errors.Is(err, ErrDamaged) {
				damage = err
			}
		}
	}
	return damage, nil
}

func TestGarbledBlocksInFlightDamageNeitherFile(t *testing.T) {
	t.Parallel()
	seeds := 200
	if testing.Short() {
		seeds = 20
	}
	for seed := range testseed.Range(t, seeds) {
		if damage, loss := garbledLives(seed, false); damage != nil || loss != nil {
			t.Fatalf("seed %d: %v", seed, errors.Join(damage, loss))
		}
	}
}

// TestGarbledBlocksInFlightDestroyBothPackedFiles shows that the simulation reaches the fault that the blocks prevent.
func TestGarbledBlocksInFlightDestroyBothPackedFiles(t *testing.T) {
	for seed := range uint64(100) {
		if _, loss := garbledLives(seed, true); errors.Is(loss, ErrDamaged) {
			return
		}
	}
	t.Error("the store has always opened")
}

func TestLayoutIsTheGoldenOne(t *testing.T) {
	golden := must.Get(os.ReadFile("testdata/journal-0.9.0"))
	if !bytes.Equal(smallJournal(t), golden) {
		t.Error("the journal has other bytes than in release 0.9.0")
	}
	for name, b := range map[string][]byte{"0.8.0": journalOf080(t), "0.9.0": golden, "0.9.0 as 0.8.0 reads it": asPacked(golden)} {
		if !checkAllOrRefused(t, b, 10, name) {
			t.Errorf("%s is refused", name)
		}
	}
}

func TestEveryPayloadFillsItsBlocksAndIsReadAsPacked(t *testing.T) {
	d := simdisk.New(1)
	db := mustOpen(t, testOptions(d))
	last := uint64(0)
	for size := 0; size < 2*blockSize; size += 29 {
		last++
		if must.OK(t, save(db, 1, 0, testEntry(last, 1, size))); db.Size()%blockSize != 0 {
			t.Fatalf("the frame of an entry of %d bytes ends at %d", size, db.Size())
		}
	}
	for _, path := range []string{journalPath, copyPath} {
		r := must.Get(replayJournal(path, asPacked(framesOf(t, d, path))))
		if len(r.state.nodes) != 1 || r.state.nodes[testID].lastIndex() != last || r.cut != 0 {
			t.Errorf("%s has %d replicas, and ends at index %d before %d bad bytes", path, len(r.state.nodes), r.state.nodes[testID].lastIndex(), r.cut)
		}
	}
}

// TestFullDiskContinuesWhatAnotherVersionHasWritten: without space for a new file, each version appends to that of the other.
func TestFullDiskContinuesWhatAnotherVersionHasWritten(t *testing.T) {
	for name, b := range map[string][]byte{"made by 0.8.0": journalOf080(t), "made with blocks": smallJournal(t)} {
		d := simdisk.New(1)
		o := testOptions(d)
		must.OK(t, errors.Join(disk.MkdirAllDurable(d, o.Dir, 0o755), disk.WriteFileAtomic(d, journalPath, b)))
		old := must.Get(continueJournal(d, o.Dir, must.Get(replayJournal(name, asPacked(b)))))
		entry := testEntry(11, 1, 11%3*500+20)
		must.OK(t, old.append(appendMessage(nil, recordEntry, testID, nil, &entry)))
		if b = fileBytes(t, d); checkAllOrRefused(t, b[:len(b)-sectorSize], 11, "%s, and cut", name) {
			t.Errorf("%s: the mark of the older version is ignored", name)
		}

		d.SetFaults(func(op simdisk.Op) (f simdisk.Fault) {
			if op.Kind == simdisk.Create {
				f.Err = syscall.ENOSPC
			}
			return f
		})
		db := mustOpen(t, o)
		must.OK(t, save(db, 1, 11, testEntry(12, 1, 20)))
		if b = fileBytes(t, d); !checkAllOrRefused(t, b, 12, name) || !checkAllOrRefused(t, asPacked(b), 12, name) {
			t.Errorf("%s: the continued file is refused", name)
		}
		if unit := db.journal.header.unit(); db.Size()%unit != 0 || db.journal.header.generation != 1 {
			t.Errorf("%s: generation %d ends at %d", name, db.journal.header.generation, db.Size())
		}
	}
}

// TestContinuedJournalKeepsItsOnlyGoodMark: the power fails twice, each time with a mark in flight.
func TestContinuedJournalKeepsItsOnlyGoodMark(t *testing.T) {
	for _, at := range (fileHeader{}).markSlots() {
		d := withEntries(t)
		o := testOptions(d)
		must.OK(t, d.Rot(journalPath, at, 0))
		must.Get(continueJournal(d, o.Dir, must.Get(replayFile(&o, journalName))))
		d.Crash(simdisk.Policy{Garble: 1})
		if _, err := replayFile(&o, journalName); err != nil {
			t.Errorf("after the mark at %d: %v", at, err)
		}
	}
}
