package clients

import (
	"slices"
	"sync"
	"time"
)

// Limits of a window.
const (
	clientsMax = 4096 // in all its tables
	tableMin   = 256  // clients of one table, however many there are
	listedMax  = 500  // clients in an Observation and in a Report
)

// window collects what clients do while it is open.
type window struct {
	serial uint64
	began  time.Time
	tables []table // by event loop
}

// table has the clients of one event loop.
type table struct {
	mu      sync.Mutex
	room    int
	clients map[Client]*usage // nil once the window has ended
	others  usage             // the clients that were dropped
	// floor is the highest rank of a dropped client. A new one begins with it, since it may be one of them.
	floor int64
	_     [64]byte // the tables of two loops share no cache line
}

func newWindow(serial uint64, loops int) *window {
	w := &window{serial: serial, began: time.Now(), tables: make([]table, loops)}
	for i := range w.tables {
		w.tables[i].room, w.tables[i].clients = max(clientsMax/loops, tableMin), map[Client]*usage{}
	}
	return w
}

func (w *window) book(m *Meter, add func(*usage, time.Time)) {
	t := &w.tables[m.loop]
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.clients == nil {
		return
	}
	u := t.clients[m.client]
	if u == nil {
		if len(t.clients) >= t.room {
			t.dropLighterHalf()
		}
		u = &usage{Client: m.client, inherited: t.floor}
		t.clients[m.client] = u
	}
	if m.seenBy.Load() < w.serial { // the windows are booked in the order of their serials
		m.seenBy.Store(w.serial)
		u.Connections++
	}
	add(u, w.began)
}

// dropLighterHalf makes room. mu must be held.
func (t *table) dropLighterHalf() {
	ranks := make([]int64, 0, len(t.clients))
	for _, u := range t.clients {
		ranks = append(ranks, u.inherited+u.load())
	}
	slices.Sort(ranks)
	t.floor = ranks[len(ranks)/2]
	for client, u := range t.clients {
		if u.inherited+u.load() <= t.floor {
			t.others.addTotals(u)
			delete(t.clients, client)
		}
	}
}

// end returns the totals. The window books nothing afterwards.
func (w *window) end() (listed []*usage, others usage) {
	var all []*usage
	for i := range w.tables {
		t := &w.tables[i]
		t.mu.Lock()
		clients := t.clients
		t.clients = nil
		t.mu.Unlock()
		for _, u := range clients {
			all = append(all, u)
		}
		others.addTotals(&t.others)
	}
	listed = combine(all, &others)
	return listed, others
}
