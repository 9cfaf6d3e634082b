package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"millrace/tools/millrace/units"
)

// resetTarget says where to go in a partition, by time or by offset.
type resetTarget struct {
	flag, text string                                // as the command line has them
	time       time.Time                             // zero: by offset
	offset     func(start, end, current int64) int64 // nil: by time
	relative   bool                                  // +N or -N
	future     bool                                  // time has not come yet
	resembles  time.Time                             // the time that an offset may be meant as; mostly zero
	notice     string                                // says how an ambiguous time was read; mostly empty
}

// positionSynonyms has the words of Kafka's tools, kcat and rpk for the start and the end of a partition. Read-only.
var positionSynonyms = map[string]string{"earliest": "start", "beginning": "start", "oldest": "start", "latest": "end", "newest": "end"}

// parseReset reads the value of a flag that takes an offset or a time.
func parseReset(flag, text string, now time.Time) (resetTarget, error) {
	t := resetTarget{flag: flag, text: text}
	n, notNumber := strconv.ParseInt(text, 10, 64)
	switch {
	case text == "start" || positionSynonyms[text] == "start":
		t.offset = func(start, _, _ int64) int64 { return start }
	case text == "end" || positionSynonyms[text] == "end":
		t.offset = func(_, end, _ int64) int64 { return end }
	case notNumber == nil && (text[0] == '+' || text[0] == '-'):
		t.relative = true
		t.offset = func(_, _, current int64) int64 { return current + min(n, math.MaxInt64-max(current, 0)) }
	case notNumber == nil:
		t.offset, t.resembles = func(_, _, _ int64) int64 { return n }, units.RecentTime(n, now)
	default:
		var err error
		t.time, t.notice, err = units.Time(text, now)
		if errors.Is(err, units.ErrNotATime) {
			return t, usagef("%s %s: write start, end, an offset, a time such as '2026-01-31 12:00 UTC' or @1769860800000, or an age such as 15m or 7d", flag, text)
		} else if err != nil {
			return t, usagef("%s: %w", flag, err)
		}
		if epoch := time.UnixMilli(0); t.time.Before(epoch) {
			t.time = epoch // ListOffsets gives negative timestamps other meanings, such as the end
		}
		t.future = t.time.After(now)
	}
	return t, nil
}

// noteZone prints the notice about the time zone, if there is one.
func (t *resetTarget) noteZone(notices io.Writer) {
	if t.notice != "" {
		notef(notices, "%s %s", t.flag, t.notice)
	}
}

// ranges are what the partitions of some topics hold, and where in them a target is.
type ranges struct {
	target       resetTarget
	starts, ends kadm.ListedOffsets
	byTime       kadm.ListedOffsets // where the target is a time
	// beyond and deleted are the partitions in which find was asked for an offset after the end, or before the start.
	beyond, deleted []place
	// unstamped are the partitions whose records have no timestamps, so that every time means their end.
	unstamped []place
}

// rangesOf is listRanges for a command that needs the offsets of every partition.
func rangesOf(ctx context.Context, admin offsetLister, target resetTarget, topics []string) (ranges, error) {
	r, err := listRanges(ctx, admin, target, topics)
	r.ends.Each(func(o kadm.ListedOffset) { err = cmp.Or(err, r.failure(o.Topic, o.Partition)) })
	return r, err
}

// listRanges asks for the partitions of topics, all of which must exist.
func listRanges(ctx context.Context, admin offsetLister, target resetTarget, topics []string) (r ranges, err error) {
	r.target = target
	if r.starts, err = admin.ListStartOffsets(ctx, topics...); err != nil {
		return r, unlisted(err)
	}
	if r.ends, err = admin.ListEndOffsets(ctx, topics...); err != nil {
		return r, unlisted(err)
	}
	if !target.time.IsZero() {
		if r.byTime, err = admin.ListOffsetsAfterMilli(ctx, target.time.UnixMilli(), topics...); err != nil {
			return r, unlisted(err)
		}
		r.findUnstamped(ctx, admin)
	}
	for _, topic := range topics {
		if err := listed(r.ends, topic); err != nil {
			return r, err
		}
	}
	return r, nil
}

// findUnstamped asks whether the partitions in which the time means the end have any timestamp.
func (r *ranges) findUnstamped(ctx context.Context, admin offsetLister) {
	atEnd := func(o kadm.ListedOffset) bool {
		return o.Err == nil && o.Timestamp < 0 && o.Offset > r.starts[o.Topic][o.Partition].Offset
	}
	topics := map[string]bool{}
	r.byTime.Each(func(o kadm.ListedOffset) {
		if atEnd(o) {
			topics[o.Topic] = true
		}
	})
	if len(topics) == 0 {
		return
	}
	stamped, _ := admin.ListOffsetsAfterMilli(ctx, 0, slices.Collect(maps.Keys(topics))...) // only a notice depends on it
	stamped.Each(func(o kadm.ListedOffset) {
		if atEnd(o) {
			r.unstamped = append(r.unstamped, place{o.Topic, o.Partition})
		}
	})
}

// failure returns why the offsets of a partition are not known, or nil.
func (r *ranges) failure(topic string, p int32) error {
	if err := cmp.Or(r.starts[topic][p].Err, r.ends[topic][p].Err, r.byTime[topic][p].Err); err != nil {
		return fmt.Errorf("%s:%d: %w", topic, p, err)
	}
	return nil
}

// unlisted says why offsets could not be listed.
func unlisted(err error) error {
	if err = firstReason(err); errors.Is(err, kerr.LeaderNotAvailable) {
		return explain(err, "a partition has no leader, and cannot be read until one of its nodes is back; millrace topic describe shows which")
	}
	return err
}

// find returns the offset that the target means for a consumer at current, or the nearest that the partition has. Call check
// before acting on the results.
func (r *ranges) find(topic string, partition int32, current int64) int64 {
	if !r.target.time.IsZero() {
		return r.within(topic, partition, r.byTime[topic][partition].Offset)
	}
	start, end := r.starts[topic][partition].Offset, r.ends[topic][partition].Offset
	wanted := r.target.offset(start, end, current)
	switch {
	case wanted > end:
		r.beyond = append(r.beyond, place{topic, partition})
	case wanted < start && !r.target.relative: // "the last N" are all there are
		r.deleted = append(r.deleted, place{topic, partition})
	}
	return r.within(topic, partition, wanted)
}

// check refuses an offset that is meant as a time, and prints a notice if find has returned other offsets than were asked for.
func (r *ranges) check(notices io.Writer) error {
	if err := r.refuseTimeAsOffset(); err != nil {
		return err
	}
	t := &r.target
	t.noteZone(notices)
	if t.future {
		notef(notices, "%s %s is in the future (%s)", t.flag, t.text, units.FormatTime(t.time))
	}
	if len(r.unstamped) > 0 {
		notef(notices, "%s %s: the records of %s have no timestamps, so the end is used, however new they are; write an offset instead",
			t.flag, t.text, describePlaces(r.unstamped, r.ends))
	}
	if len(r.beyond) > 0 {
		notef(notices, "%s %s is beyond the end of %s: the end is used instead", t.flag, t.text, describePlaces(r.beyond, r.ends))
	}
	if len(r.deleted) > 0 {
		notef(notices, "%s %s is before the start of %s: the start is used instead", t.flag, t.text, describePlaces(r.deleted, r.starts))
	}
	return nil
}

// refuseTimeAsOffset returns an error if the target resembles a time and no partition has offsets of that size.
func (r *ranges) refuseTimeAsOffset() error {
	t := &r.target
	if t.resembles.IsZero() {
		return nil
	}
	var highest int64
	r.ends.Each(func(o kadm.ListedOffset) { highest = max(highest, o.Offset) })
	if highest >= t.offset(0, 0, 0)/2 {
		return nil
	}
	return usagef("%s %s looks like a time (%s), and the highest offset is %d: write %s @%d for that time",
		t.flag, t.text, units.FormatTime(t.resembles), highest, t.flag, t.resembles.UnixMilli())
}

// describePlaces names the first of some partitions with its offset, and counts the others.
func describePlaces(places []place, offsets kadm.ListedOffsets) string {
	first := slices.MinFunc(places, func(a, b place) int {
		return cmp.Or(cmp.Compare(a.topic, b.topic), cmp.Compare(a.partition, b.partition))
	})
	text := fmt.Sprintf("%s:%d (offset %d)", first.topic, first.partition, offsets[first.topic][first.partition].Offset)
	if len(places) > 1 {
		text += fmt.Sprintf(" and of %d more partition(s)", len(places)-1)
	}
	return text
}

// within is the nearest offset that a partition has, or its end.
func (r *ranges) within(topic string, partition int32, offset int64) int64 {
	return min(max(offset, r.starts[topic][partition].Offset), r.ends[topic][partition].Offset)
}

// listed says why offsets has no partition of a topic; nil if it has some. The client returns a partition -1 for an unknown
// topic.
func listed(offsets kadm.ListedOffsets, topic string) error {
	if o, unknown := offsets[topic][-1]; unknown {
		return fmt.Errorf("%s: %w", topic, explain(o.Err, ""))
	}
	if len(offsets[topic]) == 0 {
		return fmt.Errorf("%s: no such topic", topic)
	}
	return nil
}
