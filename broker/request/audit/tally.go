package audit

import (
	"encoding/json"
	"hash/maphash"
	"time"
)

// Any replaces the names in a line that counts events of several resources or clients.
const Any = "*"

const (
	// kindsMax limits the different events of a window, at each of the two finer levels of a tally.
	kindsMax = 500
	// singlesMax limits the events of a window that get their own line.
	singlesMax = 1000
	// clientShare is how much of both limits the denied changes of one principal at one address may take.
	clientShare = 100
	// digestsMax limits the events of a window that are remembered after they have lost their names.
	digestsMax = 50_000
)

// event is a line that can be compared.
type event struct {
	Actor
	action, resource string
	result           Result
	err, detail      string
}

func eventOf(who Actor, action string, item Item) event {
	return event{who.clipped(), action, item.Resource, item.Result, clip(item.Error), string(bounded(item.Detail))}
}

// ofClient returns the event without the names that a client can vary at will.
func (e event) ofClient() event {
	e.Client, e.resource, e.err, e.detail = Any, Any, "", ""
	return e
}

// ofListener returns the event without anything that a client chooses. The number of such events is bounded.
func (e event) ofListener() event {
	return event{Actor: Actor{Principal: Any, Address: Any, Listener: e.Listener, Client: Any}, action: e.action, resource: Any, result: e.result}
}

func (e event) line(at time.Time, node int32) Line {
	item := Item{Resource: e.resource, Result: e.result, Error: e.err, Detail: json.RawMessage(e.detail)}
	return Line{Time: stamp(at), Node: node, Actor: e.Actor, Action: e.action, Item: item}
}

// tally counts the events of a window of time. With too many different ones it counts them by client, and with too many
// clients by listener. Trail.mu guards it.
type tally struct {
	window time.Duration
	burst  int // how many equal events of a window get their own line
	share  int // if not 0, how many different events and own lines one client gets in a window

	began   time.Time // time of the window's first event
	singles int
	counts  map[event]*count
	taken   map[client]usage // of share; it has no more entries than counts
	digests map[uint64]bool  // of the events that have lost their names
}

// client is what a client cannot vary at will.
type client struct{ principal, address string }

type usage struct{ kinds, singles int }

var digestSeed = maphash.MakeSeed()

type count struct {
	singles int
	rest    int64     // events without their own line
	since   time.Time // of the first of rest
	// distinct is how many different events rest has, if they have lost their names. Beyond digestsMax it may be too high.
	distinct int64
}

// add adds an event, and reports whether it gets its own line. That needs room in the queue.
func (t *tally) add(e event, now time.Time, room bool) (single bool) {
	if t.counts == nil {
		t.counts, t.taken, t.digests, t.began = map[event]*count{}, map[client]usage{}, map[uint64]bool{}, now
	}
	who := client{e.Principal, e.Address}
	c, used := t.counts[e], t.taken[who]
	if c == nil && (len(t.counts) >= kindsMax || t.exceeds(used.kinds)) {
		t.nameless(e).add(now)
		return false
	}
	if c == nil {
		c = &count{}
		t.counts[e] = c
		used.kinds++
	}
	if single = room && c.singles < t.burst && t.singles < singlesMax && !t.exceeds(used.singles); single {
		c.singles++
		t.singles++
		used.singles++
	} else {
		c.add(now)
	}
	t.taken[who] = used
	return single
}

// exceeds reports whether a client has used up its share.
func (t *tally) exceeds(used int) bool { return t.share > 0 && used >= t.share }

// nameless returns the count of an event for which there is no room, and notes there whether the event is a new one.
func (t *tally) nameless(e event) *count {
	digest := maphash.Comparable(digestSeed, e)
	if e = e.ofClient(); t.counts[e] == nil && len(t.counts) >= 2*kindsMax {
		e = e.ofListener()
	}
	if t.counts[e] == nil {
		t.counts[e] = &count{}
	}
	if !t.digests[digest] {
		t.counts[e].distinct++
	}
	if len(t.digests) < digestsMax {
		t.digests[digest] = true
	}
	return t.counts[e]
}

func (c *count) add(now time.Time) {
	if c.rest++; c.rest == 1 {
		c.since = now
	}
}

// due reports whether the window is over. A clock that was set back ends it too.
func (t *tally) due(now time.Time) bool { return t.counts != nil && now.Sub(t.began).Abs() >= t.window }

// close ends the window, and returns a line for each count.
func (t *tally) close(now time.Time, node int32) (lines []Line) {
	for e, c := range t.counts {
		if c.rest > 0 {
			l := e.line(now, node)
			l.Count, l.Since, l.Distinct = c.rest, stamp(c.since), c.distinct
			lines = append(lines, l)
		}
	}
	t.counts, t.taken, t.digests, t.singles = nil, nil, nil, 0
	return lines
}
