package telemetry

import (
	"container/list"
	"crypto/rand"
	"sync"
	"sync/atomic"
	"time"

	"millrace/broker/protocol/errcode"
	"millrace/engine/batch"
)

const (
	clientsMax  = 16384   // limit of known clients; beyond it the least recently active one is dropped
	unpackedMax = 8 << 20 // bytes of a decompressed push
	silentMin   = time.Minute
)

// codecs has the codecs that clients may compress a push with, the best first.
var codecs = []int8{int8(batch.Zstd), int8(batch.LZ4), int8(batch.Gzip), int8(batch.Snappy)}

// Options has the options of a Receiver.
type Options struct {
	Now      func() time.Time
	MaxBytes int // compressed size limit of a push (telemetry.max.bytes)
}

// Receiver receives and aggregates the metrics of clients.
type Receiver struct {
	o  Options
	on atomic.Bool // there are subscriptions

	mu            sync.Mutex // guards the fields below
	subscriptions []Subscription
	version       int // of subscriptions
	clients       map[[16]byte]*list.Element
	order         list.List // of *client, the most recently active first
	totals        totals
}

// client is the state of one client instance.
type client struct {
	Client
	wish    wish
	version int // version of the subscriptions in wish
	asked   time.Time
	pushed  time.Time
	renew   bool // its last push was refused because of an old subscription id or a bad codec: it may request subscriptions at once
	ended   bool // it has sent its last push
}

// NewReceiver returns a Receiver without subscriptions.
func NewReceiver(o Options) *Receiver {
	return &Receiver{o: o, clients: map[[16]byte]*list.Element{}, totals: newTotals()}
}

// On reports whether there are subscriptions. Without any, the APIs of telemetry are hidden from clients.
func (r *Receiver) On() bool { return r.on.Load() }

// Subscribe replaces all subscriptions.
func (r *Receiver) Subscribe(all []Subscription) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.subscriptions = all
	r.version++
	r.totals.keep(all)
	r.on.Store(len(all) > 0)
}

// Wanted is the answer to a client's request for its subscriptions.
type Wanted struct {
	Instance       [16]byte
	SubscriptionID int32
	Metrics        []string
	Interval       time.Duration
	Codecs         []int8
	MaxBytes       int
}

// Subscriptions returns what a client should push, or an error code. A client without an instance id gets a new one.
func (r *Receiver) Subscriptions(c Client) (Wanted, int16) {
	if c.Instance == [16]byte{} {
		_, _ = rand.Read(c.Instance[:]) // it never fails
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	known, now := r.client(c), r.o.Now()
	if last := latest(known.asked, known.pushed); !known.renew && !last.IsZero() && now.Sub(last) < known.wish.interval {
		return Wanted{}, errcode.ThrottlingQuotaExceeded
	}
	known.asked, known.renew = now, false
	return Wanted{
		Instance: c.Instance, SubscriptionID: known.wish.id, Metrics: known.wish.metrics, Interval: known.wish.interval,
		Codecs: codecs, MaxBytes: r.o.MaxBytes,
	}, errcode.None
}

func latest(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// Pushed is one push of a client.
type Pushed struct {
	SubscriptionID int32
	Ending         bool // it is the client's last push
	Codec          int8
	Metrics        []byte
}

// Push adds the metrics of a client and returns the error code for the answer.
func (r *Receiver) Push(c Client, p Pushed) int16 {
	if c.Instance == [16]byte{} {
		return errcode.InvalidRequest
	}
	wanted, code := r.admit(c, &p)
	if code != errcode.None || len(p.Metrics) == 0 {
		return code
	}
	points, err := read(p.Codec, p.Metrics)
	if err != nil {
		return errcode.InvalidRecord
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	now := r.o.Now()
	for i := range points {
		for _, s := range wanted {
			if s.has(points[i].metric) {
				r.totals.add(s, &points[i], now)
			}
		}
	}
	return errcode.None
}

// admit checks a push except for its metrics, and returns the client's subscriptions.
func (r *Receiver) admit(c Client, p *Pushed) ([]*Subscription, int16) {
	r.mu.Lock()
	defer r.mu.Unlock()
	known, now := r.client(c), r.o.Now()
	if known.ended {
		return nil, errcode.InvalidRequest
	}
	known.ended = p.Ending
	// The first push after a request for subscriptions may be early, because clients spread their pushes over the
	// interval.
	early := !known.asked.After(known.pushed) && !known.pushed.IsZero() && now.Sub(known.pushed) < known.wish.interval
	switch {
	case early && !p.Ending:
		return nil, errcode.ThrottlingQuotaExceeded
	case p.SubscriptionID != known.wish.id:
		known.renew = true
		return nil, errcode.UnknownSubscriptionID
	case p.Codec < 0 || p.Codec > int8(batch.Zstd):
		known.renew = true
		return nil, errcode.UnsupportedCompressionType
	case len(p.Metrics) > r.o.MaxBytes:
		return nil, errcode.TelemetryTooLarge
	}
	known.pushed = now
	return known.wish.subscriptions, errcode.None
}

// client returns the state of a client with current subscriptions. It adds unknown clients. mu must be held.
func (r *Receiver) client(c Client) *client {
	e := r.clients[c.Instance]
	if e == nil {
		r.forget()
		e = r.order.PushFront(&client{Client: c, version: -1})
		r.clients[c.Instance] = e
	}
	r.order.MoveToFront(e)
	known := e.Value.(*client)
	if known.version != r.version {
		*known = client{Client: c, version: r.version, wish: wishOf(r.subscriptions, &c), ended: known.ended}
	}
	return known
}

// forget drops clients that have been inactive for three push intervals, and one more if there are clientsMax. mu must be
// held.
func (r *Receiver) forget() {
	now := r.o.Now()
	for e := r.order.Back(); e != nil; e = r.order.Back() {
		c := e.Value.(*client)
		silent := now.Sub(latest(c.asked, c.pushed))
		if len(r.clients) < clientsMax && silent < max(silentMin, 3*c.wish.interval) {
			return
		}
		r.order.Remove(e)
		delete(r.clients, c.Instance)
	}
}
