package heal

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"sort"
	"time"

	"millrace/broker/replica"
	"millrace/engine"
	"millrace/engine/dirs"
)

// finding is what is wrong with one log. Healer.mu guards the fields that can change.
type finding struct {
	key   dirs.Key
	log   *engine.Log
	since time.Time

	ranges []engine.Damage // by offset; the slice is replaced, not changed
	flaw   string          // why the log is unusable as a whole; "" if it is not

	due      time.Time // of the next attempt
	failures int       // attempts that have failed in a row
	peers    peerState // at the last attempt
	stuck    string    // see membership.Damage
	repair   bool      // the advice for a stuck finding includes log repair
	rebuild  *rebuild  // nil unless one has begun. Only the goroutine that heals uses what it points to

	handOverDue time.Time
	handOvers   int
}

// current returns copies of all findings, in the order of their keys.
func (h *Healer) current() (all []finding) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, k := range slices.SortedFunc(maps.Keys(h.findings), dirs.Key.Compare) {
		all = append(all, *h.findings[k])
	}
	return all
}

// isDamaged reports whether a partition has a finding.
func (h *Healer) isDamaged(k dirs.Key) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.findings[k] != nil
}

// update calls change, with mu held, for the finding of a log. A finding exists while it has a range or a flaw.
func (h *Healer) update(l *engine.Log, change func(*finding)) {
	k, now := dirs.KeyOf(l), h.o.Now()
	p := h.partition(k)
	serves := p != nil && p.Log() == l
	h.mu.Lock()
	defer h.mu.Unlock()
	f, before := h.findings[k], len(h.findings)
	if f == nil || f.log != l {
		if !serves {
			return
		}
		f = &finding{key: k, log: l, since: now}
	}
	if change(f); len(f.ranges) > 0 || f.flaw != "" {
		h.findings[k] = f
	} else {
		delete(h.findings, k)
	}
	h.Damaged.Add(int64(len(h.findings) - before))
	if serves {
		p.SetDamage(f.ranges)
	}
}

// record adds damage that Verify has found. known says that an earlier process has counted it against the disk.
func (h *Healer) record(p *replica.Partition, damage []engine.Damage, known bool) {
	var news []engine.Damage
	segments, added := p.Log().Segments(), 0
	h.update(p.Log(), func(f *finding) {
		news = slices.DeleteFunc(slices.Clone(damage), func(d engine.Damage) bool {
			return slices.ContainsFunc(f.ranges, func(old engine.Damage) bool { return old.From <= d.From && d.To <= old.To })
		})
		if len(news) == 0 {
			return
		}
		before := len(f.ranges)
		f.ranges = joined(slices.Concat(f.ranges, news), segments)
		f.due, h.dirty, added = time.Time{}, true, max(0, len(f.ranges)-before)
		if h.totals.Found += int64(added); !known {
			h.disks[h.o.Dirs.DirOf(f.log)].noteIncident(h.o.Now())
		}
	})
	if added > 0 {
		d := news[0]
		h.o.Logger.Error("stored records are corrupt: the broker looks for an intact copy", "topic", p.Topic, "partition", p.Index,
			"first_offset", d.From, "last_offset", d.To-1, "file", d.File, "position", d.Pos, "reason", d.Reason, "further_ranges", added-1)
	}
}

// joined sorts ranges, and joins those of one segment that touch.
func joined(ranges []engine.Damage, segments []engine.SegmentInfo) (all []engine.Damage) {
	slices.SortFunc(ranges, func(a, b engine.Damage) int { return cmp.Compare(a.From, b.From) })
	for _, d := range ranges {
		if n := len(all); n > 0 && d.From <= all[n-1].To && d.From < segmentEnd(segments, all[n-1].From) {
			all[n-1].To = max(all[n-1].To, d.To)
		} else {
			all = append(all, d)
		}
	}
	return all
}

// segmentEnd returns the end of the first segment that ends above an offset, or 0.
func segmentEnd(segments []engine.SegmentInfo, offset int64) int64 {
	if i := sort.Search(len(segments), func(i int) bool { return segments[i].NextOffset > offset }); i < len(segments) {
		return segments[i].NextOffset
	}
	return 0
}

// resolve removes a range that is intact again, or gone.
func (h *Healer) resolve(l *engine.Log, d engine.Damage) {
	h.recheckAtStart(span{dirs.KeyOf(l), d.From, d.To}) // a crash before the next checkpoint brings the damaged segment back
	h.update(l, func(f *finding) {
		if i := slices.Index(f.ranges, d); i >= 0 { // otherwise it has grown, and the next attempt looks again
			f.ranges = slices.Concat(f.ranges[:i], f.ranges[i+1:])
			h.totals.Healed++
		}
	})
}

// forget removes the finding of a log that the node no longer has.
func (h *Healer) forget(l *engine.Log) {
	h.update(l, func(f *finding) { f.ranges, f.flaw, h.dirty = nil, "", true })
}

// surveyAtOnce logs are surveyed in each tick.
const surveyAtOnce = 32

// surveySome surveys the next few logs, and looks for their folders.
func (h *Healer) surveySome() {
	if len(h.surveyed) == 0 {
		h.surveyed = h.o.Dirs.Keys()
	}
	n := min(surveyAtOnce, len(h.surveyed))
	for _, k := range h.surveyed[:n] {
		if p := h.partition(k); p != nil {
			h.survey(p)
			if lost, _ := dirs.Call(h.o.Dirs.DirOf(p.Log()), func() (bool, error) { return p.Log().FolderLost(), nil }); lost {
				h.Suspect(p.Log(), 0, math.MaxInt64, nil)
			}
		}
	}
	h.surveyed = h.surveyed[n:]
}

// survey records and reports whether a log is unusable as a whole.
func (h *Healer) survey(p *replica.Partition) (flawed bool) {
	flaw, isNew := h.flawOf(p.Log()), false
	h.update(p.Log(), func(f *finding) {
		if isNew = f.flaw == "" && flaw != ""; isNew {
			f.due = time.Time{}
			h.totals.Found++
		}
		if flaw != "" || f.rebuild == nil { // only the goroutine that heals may end a rebuild
			f.flaw = flaw
		}
	})
	if isNew {
		h.o.Logger.Error("replica is unusable: the broker looks for an intact copy", "topic", p.Topic, "partition", p.Index, "reason", flaw)
	}
	return flaw != ""
}

func (h *Healer) flawOf(l *engine.Log) string {
	if why := l.Quarantined(); why != "" {
		return "it is quarantined: " + why
	}
	epoch := l.LeaderEpoch() // before the image, which has every epoch before the log does
	if rp := h.o.Image().TopicByID(l.TopicID()).Partition(l.Partition()); rp != nil && epoch > rp.LeaderEpoch {
		return fmt.Sprintf("it has stored leader epoch %d, which the partition has not reached", epoch)
	}
	return ""
}
