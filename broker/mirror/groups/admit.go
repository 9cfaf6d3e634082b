package groups

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"millrace/broker/coordinator/group"
	"millrace/broker/mirror/link"
	"millrace/broker/protocol/errcode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// askPause is the time after which the source is asked again about a group that waits.
	askPause = 500 * time.Millisecond
	// waitForgotten is the time after its last attempt to join until a group no longer counts as waiting.
	waitForgotten = time.Minute
)

// retry is the error code after which all clients repeat a request to the same coordinator, with a pause.
const retry = errcode.CoordinatorLoadInProgress

// wait is a group whose first member tries to join.
type wait struct {
	asking bool      // the source is being asked
	at     time.Time // when it was last asked
	why    string    // why the group waits; empty before the first response
}

var errSilent = errors.New("the source does not respond")

// running returns the names of the mirrors whose sources have a say about groups.
func (c *Copier) running() (names []string) {
	for _, m := range c.o.Image().SortedMirrors() {
		if !m.Stopped && !c.scopeOf(m.Name).over {
			names = append(names, m.Name)
		}
	}
	return names
}

// Admit implements coordinatorapi.Sources. It lets a member join a group that has members or has moved. The first member of
// another group must wait for the group's members at the sources.
func (c *Copier) Admit(ctx context.Context, id string) int16 {
	var occupied bool
	var topics []group.MirroredTopic
	code := c.view(id, func(m *group.Machine) {
		if occupied = m.Occupied(id); !occupied {
			topics = m.MirroredTopics(id)
		}
	})
	if code != errcode.None || occupied || id == "" {
		return code
	}
	ctx, cancel := context.WithTimeout(ctx, clientTimeout)
	defer cancel()
	for _, mirror := range c.running() {
		sc, copied, moved := c.scopeOf(mirror), []string(nil), false
		for _, t := range topics {
			if sc.topics[t.Topic] != nil {
				copied, moved = append(copied, t.Topic), moved || t.Moved
			}
		}
		if !moved && !sc.backup && !c.admit(ctx, mirror, id, copied) {
			return retry
		}
	}
	return errcode.None
}

// admit reports whether the source of one mirror lets a group begin here. copied has the mirror's topics in which the group has
// offsets.
func (c *Copier) admit(ctx context.Context, mirror, id string, copied []string) bool {
	sc := c.scopeOf(mirror)
	var s *link.Session
	var w *wait
	var silent, needed bool
	c.with(mirror, func(st *mirrorState) {
		_, listed := st.listed[id]
		s, silent = st.session, st.silent || st.session == nil
		needed = sc.anyCopying(copied) || listed && len(copied) == 0 && sc.copying
		if st.waits[id] == nil {
			st.waits[id] = new(wait)
		}
		if last := st.waits[id]; !last.asking && c.o.Now().Sub(last.at) >= askPause {
			w, last.asking = last, true
		}
	})
	if w == nil {
		return false
	}
	why, err := "", errSilent
	if s != nil && (!silent || needed) {
		why, err = c.obstacle(ctx, *s, id, sc.anyCopying(copied))
	}
	if err != nil && needed {
		why = "its state at the source is unknown: " + err.Error()
	}
	c.noteWait(mirror, id, w, why)
	return why == ""
}

// noteWait stores why a group waits, and logs the beginning and the end of the wait.
func (c *Copier) noteWait(mirror, id string, w *wait, why string) {
	var was string
	c.with(mirror, func(st *mirrorState) {
		was, *w = w.why, wait{at: c.o.Now(), why: why}
		if why == "" {
			delete(st.waits, id)
		}
	})
	switch {
	case was == "" && why != "":
		c.o.Logger.Info("a group waits for the source of a mirror", "mirror", mirror, "group", id, "reason", why)
	case was != "" && why == "":
		c.o.Logger.Info("a group no longer waits for the source of a mirror", "mirror", mirror, "group", id)
	}
}

// obstacle returns why a group cannot begin here yet, or nothing. It returns an error if the source does not say whether it has
// the group. held is set if the group has copied offsets, which go if the source has deleted it.
func (c *Copier) obstacle(ctx context.Context, s link.Session, id string, held bool) (why string, err error) {
	g, err := describe(ctx, s.Source, id)
	switch {
	case err != nil || !g.exists && !held:
		return "", err
	case !g.exists:
		c.view(id, func(m *group.Machine) { _, g.share = m.Following(id) })
	case g.occupied:
		return "it still has members at the source", nil
	case len(c.scopeOf(s.Mirror).topics) == 0:
		return "the mirror has not created its topics yet", nil
	}
	found := c.copy(ctx, s, []ask{{group: id, share: g.share}}, true)
	if err := found.failed[id]; err != nil {
		return "its offsets could not be copied: " + err.Error(), nil
	}
	sc := c.scopeOf(s.Mirror)
	var ends map[string][]int64
	for _, o := range found.stored {
		if !o.Complete {
			return "a transaction at the source is about to change its offsets in " + o.Topic, nil
		}
		if !sc.topics[o.Topic].Mirrored() {
			continue
		}
		if ends == nil {
			ends = s.Ends(ctx)
		}
		for _, at := range o.Offsets {
			if int(at.Partition) >= len(ends[o.Topic]) || ends[o.Topic][at.Partition] < at.Offset {
				return fmt.Sprintf("the copy of %s-%d has not reached its offset %d", o.Topic, at.Partition, at.Offset), nil
			}
		}
	}
	return "", nil
}

// anyCopying reports whether one of some topics is not switched.
func (sc *scope) anyCopying(topics []string) bool {
	return slices.ContainsFunc(topics, func(name string) bool { return sc.topics[name].Mirrored() })
}

// Refresh implements coordinatorapi.Sources.
func (c *Copier) Refresh(ctx context.Context, groups []kmsg.OffsetFetchRequestGroup) []int16 {
	codes := make([]int16, len(groups))
	ctx, cancel := context.WithTimeout(ctx, clientTimeout)
	defer cancel()
	refusals := map[string]int16{}
	for _, mirror := range c.running() {
		c.refresh(ctx, mirror, groups, refusals)
	}
	for i := range groups {
		codes[i] = refusals[groups[i].Group]
	}
	return codes
}

// refresh copies offsets from the source of one mirror, and adds the error codes of groups to refusals.
func (c *Copier) refresh(ctx context.Context, mirror string, groups []kmsg.OffsetFetchRequestGroup, refusals map[string]int16) {
	sc := c.scopeOf(mirror)
	var st mirrorState
	c.with(mirror, func(now *mirrorState) { st = *now })
	var asks []ask
	needed := map[string]bool{}
	for _, a := range followedTopics(sc, groups) {
		share, known := st.listed[a.group]
		if a.topics != nil {
			code := c.view(a.group, func(m *group.Machine) {
				a.topics = slices.DeleteFunc(a.topics, func(topic string) bool { return m.Moved(a.group, topic) })
				known = known || slices.ContainsFunc(a.topics, func(topic string) bool { return len(m.Positions(a.group, topic)) > 0 })
			})
			if code != errcode.None {
				refusals[a.group] = code
				continue
			}
		}
		needed[a.group] = known && sc.anyCopying(a.topics)
		// A request for all topics is a tool's. It does not wait for a silent source, and costs nothing for groups of this cluster.
		if !share && (len(a.topics) > 0 || a.topics == nil && known) && (!st.silent || needed[a.group]) {
			asks = append(asks, a)
		}
	}
	found := findings{failed: map[string]error{}}
	if st.session != nil {
		found = c.copy(ctx, *st.session, asks, true)
	}
	for _, a := range asks {
		// The source does not list a group that it denies, so such a group may have offsets there although it is not known.
		denied := errors.Is(found.failed[a.group], errGroupDenied) && len(a.topics) > 0
		if len(a.topics) > 0 {
			c.noteDenial(mirror, a.group, denied)
		}
		if denied && sc.anyCopying(a.topics) || needed[a.group] && (st.session == nil || found.failed[a.group] != nil) {
			refusals[a.group] = retry
		}
	}
	for _, o := range found.stored {
		if !o.Complete {
			refusals[o.Group] = retry
		}
	}
}

// noteDenial stores whether the source denies the offsets of a group that asks for them, and logs a new denial.
func (c *Copier) noteDenial(mirror, id string, denied bool) {
	var fresh bool
	c.with(mirror, func(st *mirrorState) {
		_, known := st.denied[id]
		if fresh = denied && !known && len(st.denied) < problemsMax; fresh || denied && known {
			st.denied[id] = c.o.Now()
		} else {
			delete(st.denied, id)
		}
	})
	if fresh {
		c.o.Logger.Warn("mirror: the source denies Describe on a group, so its offsets are not copied", "mirror", mirror, "group", id)
	}
}

// followedTopics returns one ask for each group of a request that asks for all topics, or names topics in the scope.
func followedTopics(sc *scope, groups []kmsg.OffsetFetchRequestGroup) (asks []ask) {
	index := map[string]int{}
	for _, g := range groups {
		var topics []string
		for _, t := range g.Topics {
			if sc.topics[t.Topic] != nil {
				topics = append(topics, t.Topic)
			}
		}
		if i, twice := index[g.Group]; twice {
			asks[i].topics = append(asks[i].topics, topics...)
		} else if g.Topics == nil || topics != nil {
			index[g.Group], asks = len(asks), append(asks, ask{group: g.Group, topics: topics})
		}
	}
	for i := range asks {
		slices.Sort(asks[i].topics)
		asks[i].topics = slices.Compact(asks[i].topics)
	}
	return asks
}
