package history

import (
	"slices"
	"testing"
	"time"
)

// Record 1 is acknowledged and read at offset 1 before a fault, and record 2 takes its place after it.
func TestOnlyARecentTailOfACachingTopicMayBeLost(t *testing.T) {
	const crashAt = 10 * time.Second
	caching, crash := Event{Kind: Caching, Text: t0.Topic}, Event{Kind: Crash, Op: 1}
	survivor := []Event{send(plain, 0), ack(plain, 0, 2, 1)}
	for name, c := range map[string]struct {
		topic, fault Event
		age          time.Duration
		behind       []Event
		lost         bool
	}{
		"a recent tail":           {caching, crash, cachedMax, nil, false},
		"an older record":         {caching, crash, cachedMax + 1, nil, true},
		"a record after it":       {caching, crash, -2 * time.Second, nil, true},
		"a hole":                  {caching, crash, cachedMax, survivor, true},
		"a copy has survived":     {caching, Event{Kind: Note}, cachedMax, nil, true},
		"a topic without caching": {Event{Kind: Caching, Text: "other"}, crash, cachedMax, nil, true},
	} {
		var events []Event
		add := func(at time.Duration, more ...Event) {
			for _, e := range more {
				e.At = at
				events = append(events, e)
			}
		}
		add(0, c.topic, send(0, 0), ack(0, 0, 0, 1), poll(reader, 0, 0, 0, 1))
		add(crashAt-c.age, slices.Concat([]Event{send(0, 1), ack(0, 1, 1, 2), poll(reader, 1, 0, 1, 2)}, c.behind)...)
		add(crashAt, Event{Kind: Begin, Op: 1}, c.fault)
		add(crashAt+time.Second, Event{Kind: End, Op: 1})
		add(2*crashAt, send(0, 2), ack(0, 2, 1, 3), Event{Kind: Lost, Client: reader, Where: t0}, poll(reader, 0, 0, 0, 3), poll(reader, 1, 0, 2, 3),
			final(0, 0, 0), final(1, 0, 2), end(2))
		if c.behind != nil {
			add(2*crashAt, final(2, plain, 0), end(3))
		}
		slices.SortStableFunc(events, func(a, b Event) int { return int(a.At - b.At) })
		checker := NewChecker()
		for i := range events {
			checker.Add(&events[i])
		}
		violations := checker.Finish()
		if c.lost && checker.Count(LostWrite) != 1 || !c.lost && (len(violations) > 0 || checker.Counts().LostCached != 1) {
			t.Errorf("%s: %v, %+v", name, violations, checker.Counts())
		}
	}
}
