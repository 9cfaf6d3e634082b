package heal

import (
	"context"
	"slices"
	"time"

	"millrace/engine"
	"millrace/engine/dirs"
)

const (
	// A pass over a disk begins every passEvery, and is paced to take passTime. The rest is for downtime and growth.
	passEvery = 7 * 24 * time.Hour
	passTime  = 6 * 24 * time.Hour
	// firstPassAfter is the age of a directory's state at its first pass.
	firstPassAfter = time.Hour
	// scrubRateMin is the pace on small disks, in bytes per second. A step counts as at least stepBytesMin, because it costs a seek.
	scrubRateMin = 4 << 20
	stepBytesMin = 128 << 10
	// scrubLook is the delay after a start, and the time between two updates of the pace and of the saved place.
	scrubLook = time.Minute

	// A disk is failing after incidentsToFail incidents within incidentsKept. Findings within incidentLasts are one incident.
	incidentsToFail = 3
	incidentsKept   = 30 * 24 * time.Hour
	incidentLasts   = 10 * time.Minute
)

// diskState is what the file keeps about a data directory. Healer.mu guards it.
type diskState struct {
	id string
	// Due is when the current or next pass was or is to begin. Ended is the end of the last whole one, or the creation of this state.
	Due, Ended time.Time
	// The current pass has read all below this offset of this log, in the order of the keys.
	Key    dirs.Key
	Offset int64
	// Incidents are the last times at which new damage was found. The slice is replaced, not changed.
	Incidents []time.Time
}

// resume completes a new state, and corrects one that was saved under a clock that ran ahead.
func (s *diskState) resume(now time.Time) {
	if s.Ended.IsZero() || s.Ended.After(now) {
		s.Due, s.Ended = now.Add(firstPassAfter), now
	}
}

// endPass notes a whole pass.
func (s *diskState) endPass(now time.Time) {
	if s.Due = s.Due.Add(passEvery); s.Due.Before(now) {
		s.Due = now
	}
	s.Ended, s.Key, s.Offset = now, dirs.Key{}, 0
}

func (s *diskState) noteIncident(now time.Time) {
	if n := len(s.Incidents); n == 0 || now.Sub(s.Incidents[n-1]).Abs() >= incidentLasts {
		s.Incidents = append(slices.Clone(s.Incidents[max(0, n+1-incidentsToFail):]), now)
	}
}

func (s *diskState) failing(now time.Time) bool {
	return len(s.Incidents) >= incidentsToFail && now.Sub(s.Incidents[0]) < incidentsKept
}

// scrubRate returns the bytes per second for a disk with some stored bytes. A pass that is late gets twice as many.
func scrubRate(stored int64, running time.Duration) int64 {
	rate := max(scrubRateMin, stored/int64(passTime/time.Second))
	if running > passTime {
		rate *= 2
	}
	return rate
}

// scrub makes the background check of a directory until ctx ends.
func (h *Healer) scrub(ctx context.Context, dir *dirs.Dir) {
	for first := true; h.o.Pause(ctx, scrubLook) == nil; first = false {
		h.mu.Lock()
		h.dirty = h.dirty || first // so that restarts do not put off the first pass
		state := *h.disks[dir]
		h.mu.Unlock()
		if !h.o.Now().Before(state.Due) && h.continuePass(ctx, dir, state) {
			h.changeDisk(dir, true, func(s *diskState) { s.endPass(h.o.Now()) })
		}
	}
}

// continuePass reads the logs of a directory from the saved place on, and reports whether it has reached their end.
func (h *Healer) continuePass(ctx context.Context, dir *dirs.Dir, from diskState) bool {
	defer h.changeDisk(dir, true, func(*diskState) {})
	pace, looked := h.newPacer(scrubRateMin), time.Time{}
	for _, k := range h.keysIn(dir, nil) {
		offset := int64(0)
		if order := k.Compare(from.Key); order < 0 {
			continue
		} else if order == 0 {
			offset = from.Offset
		}
		err := h.readLog(k, offset, func(v engine.Verified) error {
			look := h.o.Now().Sub(looked) >= scrubLook
			if look {
				looked = h.o.Now()
				pace.rate = scrubRate(storedBytes(dir), looked.Sub(from.Due))
			}
			h.changeDisk(dir, look, func(s *diskState) { s.Key, s.Offset = k, v.Next })
			return pace.rest(ctx, max(v.Bytes, stepBytesMin))
		})
		if err != nil { // damage is no error, and other causes pass or show in the age of the last pass
			if ctx.Err() == nil && dir.Status().Condition == dirs.Online {
				h.o.Logger.Warn("background check interrupted, will continue", "dir", dir.Path(), "error", err)
			}
			return false
		}
	}
	return true
}

func (h *Healer) changeDisk(dir *dirs.Dir, save bool, change func(*diskState)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	change(h.disks[dir])
	h.dirty = h.dirty || save
}

func storedBytes(dir *dirs.Dir) (bytes int64) {
	for _, l := range dir.Engine().Logs() {
		bytes += l.SizeBytes()
	}
	return bytes
}

// keysIn returns the replicas in a directory, in order. With topics it returns only theirs.
func (h *Healer) keysIn(dir *dirs.Dir, topics []string) []dirs.Key {
	img := h.o.Image()
	return slices.DeleteFunc(h.o.Dirs.Keys(), func(k dirs.Key) bool {
		t := img.TopicByID(k.Topic)
		return t.Partition(k.Partition) == nil || h.o.Dirs.Where(k) != dir || !selects(topics, t.Name)
	})
}

func selects(topics []string, name string) bool {
	return len(topics) == 0 || slices.Contains(topics, name)
}

// readLog verifies a replica from an offset up to its present end, and calls after for each step. A log that is deleted or
// replaced meanwhile is no error.
func (h *Healer) readLog(k dirs.Key, at int64, after func(engine.Verified) error) error {
	p := h.partition(k)
	if p == nil {
		return h.offline(k)
	}
	for end := p.Log().AppendedEnd(); at < end; {
		v, err := h.verify(p, at, end, false)
		if err != nil && h.partition(k) != p && h.offline(k) == nil {
			return nil
		}
		if err == nil {
			at, err = v.Next, after(v)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// offline returns an error if the directory of a replica is out of service.
func (h *Healer) offline(k dirs.Key) error {
	if dir := h.o.Dirs.Where(k); dir != nil && dir.Status().Condition != dirs.Online {
		return dirs.ErrOffline
	}
	return nil
}
