package engine

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"millrace/engine/format"
	"millrace/engine/internal/segments"
	"millrace/engine/internal/wal"
)

// loadKept lists the kept files and rebuilds the eras from the segments of the checkpoint.
//
// A missing file counts like a missing sealed segment, even for an active one: the log still gets the records of the WAL, and is
// quarantined until the file is back or repaired.
func (r *recovery) loadKept() error {
	k := r.s.kept
	numbers, err := r.restoreKeptNames()
	if err != nil {
		return err
	}
	reported := make(map[uint64]bool)
	var eras []eraRange
	for _, g := range r.segmentsWithStubs() {
		if n := len(eras); n == 0 || g.Kept.First > eras[n-1].last {
			eras = append(eras, eraRange{era: newEra(g.Created), first: g.Kept.First})
		}
		x := &eras[len(eras)-1]
		x.last = max(x.last, g.Kept.Last)
		x.era.Born.Store(min(x.era.Born.Load(), g.Created))
		x.era.ended = max(x.era.ended, g.Created)
		g.Pin(&x.era.Pins)
		k.next = max(k.next, g.Kept.Last+1)
		if n := g.Kept.Missing(numbers); n != 0 {
			r.holed[g.LogID()] = fmt.Sprintf("%s: kept file %s is missing: offsets %d to %d", g.Name(), format.KeptFile(n), g.Base, g.Next-1)
			g.MarkIncomplete()
			if !reported[n] {
				reported[n] = true
				r.s.e.report.Damage = append(r.s.e.report.Damage, CorruptionError{File: k.files.Path(n), Pos: -1, Reason: "the kept file is missing"})
			}
		}
	}
	for _, x := range eras {
		x.era.recovered = true
		k.eras = append(k.eras, x.era)
	}
	r.kept, r.unpinned = make(map[uint64]*keptFile, len(numbers)), newEra(0)
	for _, n := range numbers {
		for len(eras) > 0 && eras[0].last < n {
			eras = eras[1:]
		}
		owner := r.unpinned
		if len(eras) > 0 && eras[0].first <= n {
			owner = eras[0].era
		}
		r.kept[n] = &keptFile{number: n, size: -1}
		owner.add(r.kept[n])
		k.next = max(k.next, n+1)
	}
	r.s.e.orphanFiles.kept = append(r.s.e.orphanFiles.kept, orphanEra{k, r.unpinned})
	return r.verifyKeptFiles(numbers)
}

// eraRange is an era with the numbers that its segments need.
type eraRange struct {
	era         *era
	first, last uint64
}

// segmentsWithStubs returns the segments that have a range, by its first file.
func (r *recovery) segmentsWithStubs() []segments.Info {
	var list []segments.Info
	for _, id := range slices.Sorted(maps.Keys(r.logs)) {
		for _, g := range r.logs[id].stable.View().Segments {
			if g.Kept.First != 0 {
				list = append(list, g)
			}
		}
	}
	slices.SortStableFunc(list, func(a, b segments.Info) int { return cmp.Compare(a.Kept.First, b.Kept.First) })
	return list
}

// keptInWAL notes that w is the name of a kept file among the WAL files. No commit is added to it, and the first round retires it.
func (r *recovery) keptInWAL(w *wal.File, number uint64) {
	k := r.s.kept
	f := r.kept[number]
	if f == nil { // a crash came while it was prepared
		f = &keptFile{number: number, era: r.unpinned}
	}
	f.inWAL = true
	w.MarkKept(f)
	k.next = max(k.next, number+1)
}

// orphanEra has the kept files of a shard that no segment of the checkpoint pins.
type orphanEra struct {
	k   *keptLog
	era *era
}

// release lets the keeper delete the files.
func (o orphanEra) release() {
	if len(o.era.files) > 0 {
		o.k.eras = append(o.k.eras, o.era)
	}
}
