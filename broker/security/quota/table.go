package quota

import (
	"cmp"
	"math"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"millrace/internal/printable"
)

const (
	// nameMax bounds the part of a client id that is kept. No quota has a longer name: see Entity.Resource.
	nameMax = 512
	// countersMax is the number of counters from which the new clients of one quota share a counter.
	countersMax = 50_000
	// expireStep is the number of counters that one call of Expire checks.
	expireStep = 500
)

// Table has the limits and the counters of one broker.
type Table struct {
	requests, mutations Window
	gen                 atomic.Uint64 // generation of the limits for clients; 0 if there are none
	told                [kindCount]told

	mu       sync.Mutex // guards what follows
	lastGen  uint64
	limits   [kindCount]map[Entity]float64
	counters map[counterKey]*Counter
	all      []*Counter // the values of counters
	hand     int        // index in all from which Expire continues
	total    *Counter   // counts the connections of all clients
}

type counterKey struct {
	kind Kind
	who  Entity
}

// told counts how often clients were throttled, and the sum of their throttle times.
type told struct{ times, millis atomic.Int64 }

// New returns a table without limits. requests is the window of all rates, mutations that of the token bucket for
// mutations.
func New(requests, mutations Window) *Table {
	t := &Table{requests: requests, mutations: mutations, counters: map[counterKey]*Counter{}}
	for k := range t.limits {
		t.limits[k] = map[Entity]float64{}
	}
	t.total = &Counter{kind: Connections, window: requests, limit: math.Inf(1)}
	return t
}

// Set replaces all limits of an entity.
func (t *Table) Set(e Entity, limits map[Kind]float64) {
	e.IP = canonicalIP(e.IP)
	t.mu.Lock()
	defer t.mu.Unlock()
	rules := 0
	for _, k := range Kinds {
		if limit, ok := limits[k]; ok {
			t.limits[k][e] = limit
		} else {
			delete(t.limits[k], e)
		}
		if k < clientKinds {
			rules += len(t.limits[k])
		}
	}
	if e.IP.Said() {
		return // a Client does not depend on the limits of addresses
	}
	t.lastGen++
	if rules == 0 {
		t.gen.Store(0)
	} else {
		t.gen.Store(t.lastGen)
	}
}

// canonicalIP returns an address in the form under which Connect looks it up.
func canonicalIP(n Name) Name {
	if text, ok := n.Text(); ok {
		if a, err := netip.ParseAddr(text); err == nil {
			return Named(a.Unmap().WithZone("").String())
		}
	}
	return n
}

// LimitConnections limits the new connections of all clients, per second.
func (t *Table) LimitConnections(rate float64) { t.total.setLimit(rate) }

// Of returns the quotas of a user and client id. known is the result for the connection's last request, or nil;
// loop is the index of its event loop. Without any quota the call costs one atomic load, and while nothing changes it
// allocates nothing.
//
// For each kind of quota, the first of these applies: user and client id, user and default client id, user, default
// user and client id, default user and default client id, default user, client id, default client id. All clients of
// a user share the counter of a user's quota, and all users share that of a client id's quota. A default quota gives
// each user, or client id, its own counter.
func (t *Table) Of(known *Client, user string, id []byte, loop int) *Client {
	gen := t.gen.Load()
	if gen == 0 {
		return nil
	}
	if len(id) > nameMax {
		id = id[:nameMax]
	}
	if known != nil && known.user == user && known.id == string(id) && known.current(gen) {
		return known
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	c := &Client{table: t, gen: t.lastGen, user: user, id: string(id), loop: loop}
	u, sent, i := Named(user), Named(c.id), Named(printable.Valid(c.id)) // tools list an id that is not UTF-8 in the second form
	for k := range clientKinds {
		c.counters[k] = t.first(k, Entity{User: u, ClientID: sent}, []Entity{
			{User: u, ClientID: sent},
			{User: u, ClientID: i},
			{User: u, ClientID: Default},
			{User: u},
			{User: Default, ClientID: sent},
			{User: Default, ClientID: i},
			{User: Default, ClientID: Default},
			{User: Default},
			{ClientID: sent},
			{ClientID: i},
			{ClientID: Default},
		})
		if n := c.counters[k]; n != nil {
			c.limits[k] = n.limit // it changes only under mu
		}
	}
	return c
}

// first returns the counter of the first rule that has a limit, or nil. mu must be held.
func (t *Table) first(k Kind, client Entity, rules []Entity) *Counter {
	if len(t.limits[k]) == 0 {
		return nil
	}
	for _, rule := range rules {
		if limit, ok := t.limits[k][rule]; ok {
			c := t.counter(k, client, rule)
			c.setLimit(limit)
			c.rule = rule
			return c
		}
	}
	return nil
}

// counter returns the counter of a client for a rule that applies to it, and creates it if necessary. mu must be
// held.
func (t *Table) counter(k Kind, client, rule Entity) *Counter {
	who := rule
	for _, p := range [...]struct{ of, by *Name }{{&who.User, &client.User}, {&who.ClientID, &client.ClientID}, {&who.IP, &client.IP}} {
		if *p.of == Default {
			*p.of = *p.by
		}
	}
	key := counterKey{k, who}
	if c := t.counters[key]; c != nil {
		return c
	}
	if len(t.all) >= countersMax {
		if key.who = rule; t.counters[key] != nil {
			return t.counters[key]
		}
	}
	c := &Counter{kind: k, who: key.who, rule: rule, window: t.requests}
	if k == Mutations {
		c.window = t.mutations
	}
	t.counters[key] = c
	t.all = append(t.all, c)
	return c
}

// use calls count with a counter, and records and returns the resulting throttle time. Expire may have dropped the
// counter since the request arrived. What it counts then is lost, so use calls count again with its successor.
func (t *Table) use(c *Counter, count func(*Counter) time.Duration) time.Duration {
	for ; ; c = t.successor(c) {
		if wait := count(c); !c.gone.Load() {
			return t.tell(c.kind, wait)
		}
	}
}

// successor returns the counter that replaces a dropped one. A new one has the same limit.
func (t *Table) successor(dropped *Counter) *Counter {
	t.mu.Lock()
	defer t.mu.Unlock()
	had := len(t.all)
	c := t.counter(dropped.kind, dropped.who, dropped.rule)
	if len(t.all) > had {
		c.setLimit(dropped.limit) // the limit of a dropped counter never changes
	}
	return c
}

// Connect counts a new connection. If its address exceeds its quota, the caller must close the connection after
// refuse. If all clients together exceed theirs, the caller must accept no connection for rest.
//
// A default quota counts all addresses of an IPv6 /64 network together, because one client can have all of them.
func (t *Table) Connect(from netip.Addr, now time.Duration) (refuse, rest time.Duration) {
	if c := t.ofIP(from.Unmap().WithZone("")); c != nil {
		if refuse = t.use(c, func(c *Counter) time.Duration { return c.try(1, now) }); refuse > 0 {
			return refuse, 0
		}
	}
	return 0, t.total.add(1, now)
}

// ConnectionRate returns the connections a second that an address may open, or 0 if it has no quota.
func (t *Table) ConnectionRate(from netip.Addr) float64 {
	c := t.ofIP(from.Unmap().WithZone(""))
	if c == nil {
		return 0
	}
	c.lock()
	defer c.mu.Unlock()
	return c.limit
}

func (t *Table) ofIP(ip netip.Addr) *Counter {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.limits[Connections]) == 0 {
		return nil
	}
	client := Entity{IP: Named(ip.String())}
	if c := t.first(Connections, client, []Entity{client}); c != nil {
		return c
	}
	if ip.Is6() {
		network, _ := ip.Prefix(64) // fails only for more bits than there are
		client.IP = Named(network.String())
	}
	return t.first(Connections, client, []Entity{{IP: Default}})
}

// Expire drops counters that are no longer needed. It checks a few of them, and should be called several times per
// second.
func (t *Table) Expire(now time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for range min(expireStep, len(t.all)) {
		if t.hand >= len(t.all) {
			t.hand = 0
		}
		c := t.all[t.hand]
		if !c.drop(now, len(t.all) > countersMax/2) {
			t.hand++
			continue
		}
		delete(t.counters, counterKey{c.kind, c.who})
		last := len(t.all) - 1
		t.all[t.hand] = t.all[last]
		t.all[last] = nil
		t.all = t.all[:last]
	}
}

// tell records a throttle time.
func (t *Table) tell(k Kind, d time.Duration) time.Duration {
	if d > 0 {
		t.told[k].times.Add(1)
		t.told[k].millis.Add(d.Milliseconds())
	}
	return d
}

// Told returns how often clients were throttled because of a kind of quota, and the sum of their throttle times.
func (t *Table) Told(k Kind) (times int64, in time.Duration) {
	return t.told[k].times.Load(), time.Duration(t.told[k].millis.Load()) * time.Millisecond
}

// Waiting is a quota by which clients are throttled.
type Waiting struct {
	Kind  Kind
	Who   Entity
	Limit float64
	Left  time.Duration
}

// Waiting lists the quotas by which clients are throttled at now, the longest throttle times first.
func (t *Table) Waiting(now time.Duration) []Waiting { return t.WaitingSince(now, now) }

// WaitingSince is Waiting with the quotas whose last throttle time has ended after since. Their Left is 0. A client that is
// held at its quota is served between two throttle times.
func (t *Table) WaitingSince(since, now time.Duration) []Waiting {
	t.mu.Lock()
	all := make([]*Counter, 0, len(t.all))
	for _, c := range t.all {
		if t.limits[c.kind][c.rule] == c.limit { // otherwise its quota was changed or deleted
			all = append(all, c)
		}
	}
	t.mu.Unlock()
	var out []Waiting
	for _, c := range all {
		c.mu.Lock()
		w, until := Waiting{c.kind, c.who, c.limit, max(c.until-now, 0)}, c.until
		c.mu.Unlock()
		if until > max(since, 0) {
			out = append(out, w)
		}
	}
	slices.SortFunc(out, func(a, b Waiting) int { return cmp.Compare(b.Left, a.Left) })
	return out
}
