package selection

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

	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/command/connect"
	"millrace/tools/millrace/units"
)

// ResetTarget says where to go in a partition, by time or by offset.
type ResetTarget struct {
	Flag, Text string                                // as the command line has them
	Time       time.Time                             // zero: by offset
	Offset     func(start, end, current int64) int64 // nil: by time
	Relative   bool                                  // +N or -N
	Future     bool                                  // time has not come yet
	resembles  time.Time                             // the time that an offset may be meant as; mostly zero
	notice     string                                // says how an ambiguous time was read; mostly empty
}

// PositionSynonyms has the words of Kafka's tools, kcat and rpk for the start and the end of a partition. Read-only.
var PositionSynonyms = map[string]string{"earliest": "start", "beginning": "start", "oldest": "start", "latest": "end", "newest": "end"}

// ParseReset reads the value of a flag that takes an offset or a time.
func ParseReset(flag, text string, now time.Time) (ResetTarget, error) {
	t := ResetTarget{Flag: flag, Text: text}
	n, notNumber := strconv.ParseInt(text, 10, 64)
	switch {
	case text == "start" || PositionSynonyms[text] == "start":
		t.Offset = func(start, _, _ int64) int64 { return start }
	case text == "end" || PositionSynonyms[text] == "end":
		t.Offset = func(_, end, _ int64) int64 { return end }
	case notNumber == nil && (text[0] == '+' || text[0] == '-'):
		t.Relative = true
		t.Offset = func(_, _, current int64) int64 { return current + min(n, math.MaxInt64-max(current, 0)) }
	case notNumber == nil:
		t.Offset, t.resembles = func(_, _, _ int64) int64 { return n }, units.RecentTime(n, now)
	default:
		var err error
		t.Time, t.notice, err = units.Time(text, now)
		if errors.Is(err, units.ErrNotATime) {
			return t, cli.Usagef("%s %s: write start, end, an offset, a time such as '2026-01-31 12:00 UTC' or @1769860800000, or an age such as 15m or 7d", flag, text)
		} else if err != nil {
			return t, cli.Usagef("%s: %w", flag, err)
		}
		if epoch := time.UnixMilli(0); t.Time.Before(epoch) {
			t.Time = epoch // ListOffsets gives negative timestamps other meanings, such as the end
		}
		t.Future = t.Time.After(now)
	}
	return t, nil
}

// NoteZone prints the notice about the time zone, if there is one.
func (t *ResetTarget) NoteZone(notices io.Writer) {
	if t.notice != "" {
		cli.Notef(notices, "%s %s", t.Flag, t.notice)
	}
}

// Ranges are what the partitions of some topics hold, and where in them a target is.
type Ranges struct {
	Target       ResetTarget
	Starts, Ends kadm.ListedOffsets
	ByTime       kadm.ListedOffsets // where the target is a time
	// beyond and deleted are the partitions in which find was asked for an offset after the end, or before the start.
	beyond, deleted []Place
	// unstamped are the partitions whose records have no timestamps, so that every time means their end.
	unstamped []Place
}

// RangesOf is listRanges for a command that needs the offsets of every partition.
func RangesOf(ctx context.Context, admin OffsetLister, target ResetTarget, topics []string) (Ranges, error) {
	r, err := ListRanges(ctx, admin, target, topics)
	r.Ends.Each(func(o kadm.ListedOffset) { err = cmp.Or(err, r.Failure(o.Topic, o.Partition)) })
	return r, err
}

// ListRanges asks for the partitions of topics, all of which must exist.
func ListRanges(ctx context.Context, admin OffsetLister, target ResetTarget, topics []string) (r Ranges, err error) {
	r.Target = target
	if r.Starts, err = admin.ListStartOffsets(ctx, topics...); err != nil {
		return r, Unlisted(err)
	}
	if r.Ends, err = admin.ListEndOffsets(ctx, topics...); err != nil {
		return r, Unlisted(err)
	}
	if !target.Time.IsZero() {
		if r.ByTime, err = admin.ListOffsetsAfterMilli(ctx, target.Time.UnixMilli(), topics...); err != nil {
			return r, Unlisted(err)
		}
		r.findUnstamped(ctx, admin)
	}
	for _, topic := range topics {
		if err := listed(r.Ends, topic); err != nil {
			return r, err
		}
	}
	return r, nil
}

// findUnstamped asks whether the partitions in which the time means the end have any timestamp.
func (r *Ranges) findUnstamped(ctx context.Context, admin OffsetLister) {
	atEnd := func(o kadm.ListedOffset) bool {
		return o.Err == nil && o.Timestamp < 0 && o.Offset > r.Starts[o.Topic][o.Partition].Offset
	}
	topics := map[string]bool{}
	r.ByTime.Each(func(o kadm.ListedOffset) {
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
			r.unstamped = append(r.unstamped, Place{o.Topic, o.Partition})
		}
	})
}

// Failure returns why the offsets of a partition are not known, or nil.
func (r *Ranges) Failure(topic string, p int32) error {
	if err := cmp.Or(r.Starts[topic][p].Err, r.Ends[topic][p].Err, r.ByTime[topic][p].Err); err != nil {
		return fmt.Errorf("%s:%d: %w", topic, p, err)
	}
	return nil
}

// Unlisted says why offsets could not be listed.
func Unlisted(err error) error {
	if err = connect.FirstReason(err); errors.Is(err, kerr.LeaderNotAvailable) {
		return connect.Explain(err, "a partition has no leader, and cannot be read until one of its nodes is back; millrace topic describe shows which")
	}
	return err
}

// Find returns the offset that the target means for a consumer at current, or the nearest that the partition has. Call check
// before acting on the results.
func (r *Ranges) Find(topic string, partition int32, current int64) int64 {
	if !r.Target.Time.IsZero() {
		return r.Within(topic, partition, r.ByTime[topic][partition].Offset)
	}
	start, end := r.Starts[topic][partition].Offset, r.Ends[topic][partition].Offset
	wanted := r.Target.Offset(start, end, current)
	switch {
	case wanted > end:
		r.beyond = append(r.beyond, Place{topic, partition})
	case wanted < start && !r.Target.Relative: // "the last N" are all there are
		r.deleted = append(r.deleted, Place{topic, partition})
	}
	return r.Within(topic, partition, wanted)
}

// Check refuses an offset that is meant as a time, and prints a notice if find has returned other offsets than were asked for.
func (r *Ranges) Check(notices io.Writer) error {
	if err := r.RefuseTimeAsOffset(); err != nil {
		return err
	}
	t := &r.Target
	t.NoteZone(notices)
	if t.Future {
		cli.Notef(notices, "%s %s is in the future (%s)", t.Flag, t.Text, units.FormatTime(t.Time))
	}
	if len(r.unstamped) > 0 {
		cli.Notef(notices, "%s %s: the records of %s have no timestamps, so the end is used, however new they are; write an offset instead",
			t.Flag, t.Text, describePlaces(r.unstamped, r.Ends))
	}
	if len(r.beyond) > 0 {
		cli.Notef(notices, "%s %s is beyond the end of %s: the end is used instead", t.Flag, t.Text, describePlaces(r.beyond, r.Ends))
	}
	if len(r.deleted) > 0 {
		cli.Notef(notices, "%s %s is before the start of %s: the start is used instead", t.Flag, t.Text, describePlaces(r.deleted, r.Starts))
	}
	return nil
}

// RefuseTimeAsOffset returns an error if the target resembles a time and no partition has offsets of that size.
func (r *Ranges) RefuseTimeAsOffset() error {
	t := &r.Target
	if t.resembles.IsZero() {
		return nil
	}
	var highest int64
	r.Ends.Each(func(o kadm.ListedOffset) { highest = max(highest, o.Offset) })
	if highest >= t.Offset(0, 0, 0)/2 {
		return nil
	}
	return cli.Usagef("%s %s looks like a time (%s), and the highest offset is %d: write %s @%d for that time",
		t.Flag, t.Text, units.FormatTime(t.resembles), highest, t.Flag, t.resembles.UnixMilli())
}

// describePlaces names the first of some partitions with its offset, and counts the others.
func describePlaces(places []Place, offsets kadm.ListedOffsets) string {
	first := slices.MinFunc(places, func(a, b Place) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	text := fmt.Sprintf("%s:%d (offset %d)", first.Topic, first.Partition, offsets[first.Topic][first.Partition].Offset)
	if len(places) > 1 {
		text += fmt.Sprintf(" and of %d more partition(s)", len(places)-1)
	}
	return text
}

// Within is the nearest offset that a partition has, or its end.
func (r *Ranges) Within(topic string, partition int32, offset int64) int64 {
	return min(max(offset, r.Starts[topic][partition].Offset), r.Ends[topic][partition].Offset)
}

// listed says why offsets has no partition of a topic; nil if it has some. The client returns a partition -1 for an unknown
// topic.
func listed(offsets kadm.ListedOffsets, topic string) error {
	if o, unknown := offsets[topic][-1]; unknown {
		return fmt.Errorf("%s: %w", topic, connect.Explain(o.Err, ""))
	}
	if len(offsets[topic]) == 0 {
		return fmt.Errorf("%s: no such topic", topic)
	}
	return nil
}
