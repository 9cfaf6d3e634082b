package audit

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Denials collects the permissions that one request lacks, so that the trail can record each together with what the request
// has asked for. Any goroutine may use it. A nil *Denials has none.
type Denials struct {
	t      *Trail
	who    Actor
	action string

	mu      sync.Mutex
	missing []denial
}

// denial is a missing permission.
type denial struct{ resource, reason string }

// Collects reports whether the denials of a request need NewDenials, because they would not say what it has asked for.
func (t *Trail) Collects(req kmsg.Request) bool {
	return t.Records(req) || t != nil && lookups[kmsg.Key(req.Key())] != nil
}

// NewDenials returns the Denials of a request. Request.EndWith, Denials.Refused or Denials.Answered must follow.
func (t *Trail) NewDenials(who Actor, req kmsg.Request) *Denials {
	return &Denials{t: t, who: who, action: kmsg.NameForKey(req.Key())}
}

// Add notes a missing permission on a resource.
func (d *Denials) Add(resource, reason string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.missing = append(d.missing, denial{clip(resource), reason})
}

// Any reports whether a permission is missing.
func (d *Denials) Any() bool { return len(d.all()) > 0 }

func (d *Denials) all() []denial {
	if d == nil {
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.missing
}

// Refused records the denials of a request that was denied as a whole. It may modify the request, and its work grows with it.
func (d *Denials) Refused(req kmsg.Request) {
	var asked []Item
	if omitted := shorten(req); omitted > 0 {
		d.record([]Item{NewItem(Any, Fields{"omitted": omitted})}) // first, because the rest may use up the client's share
	}
	if r := d.t.describe(req); r != nil {
		asked = r.items
	} else if lookup := lookups[kmsg.Key(req.Key())]; lookup != nil {
		asked = lookup(req)
	}
	d.record(asked)
}

// Answered records the denials of a request that was handled without BeginRequest. Its work grows with the request.
func (d *Denials) Answered(req kmsg.Request, resp kmsg.Response) {
	r := d.t.describe(req)
	r.Settle(resp)
	d.record(r.denied())
}

// EndWith is End for a request whose denials were collected.
func (r *Request) EndWith(d *Denials) {
	d.record(r.denied())
	r.End()
}

// denied returns the items that Settle has found to be denied.
func (r *Request) denied() []Item {
	if r == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(r.items), func(item Item) bool { return item.Result != Denied })
}

// record records each denied item with the permission that it lacks. A denial that explains no item gets a line without details.
func (d *Denials) record(denied []Item) {
	missing := d.all()
	if len(missing) == 0 {
		return
	}
	byResource := make(map[string]denial, len(missing))
	for _, m := range missing {
		byResource[m.resource] = m
	}
	explained := map[denial]bool{}
	for _, item := range denied {
		m := missing[0] // a request that is denied as a whole has no other
		for _, resource := range []string{item.Resource, item.within, Cluster} {
			if found, ok := byResource[resource]; ok {
				m = found
				break
			}
		}
		explained[m] = true
		d.t.DeniedChange(d.who, d.action, m.resource, m.reason, item)
	}
	for _, m := range missing {
		if !explained[m] {
			d.t.Denied(d.who, d.action, m.resource, m.reason)
		}
	}
}

// DeniedChange is Denied for an attempt to change something. The line has the details of asked. If asked concerns another resource
// than the missing permission, the details name it as "target".
func (t *Trail) DeniedChange(who Actor, action, resource, reason string, asked Item) {
	if t == nil {
		return
	}
	if resource = clip(resource); asked.Resource != resource {
		asked.addDetail("target", asked.Resource)
	}
	t.count(&t.attempts, eventOf(who, action, Item{Resource: resource, Result: Denied, Error: reason, Detail: asked.Detail}))
}

// detailBytesMax limits the details of an event that needs no permission.
const detailBytesMax = 4 << 10

// bounded replaces details that are too long by their beginning and their digest, so that different ones stay different.
func bounded(detail json.RawMessage) json.RawMessage {
	if len(detail) <= detailBytesMax {
		return detail
	}
	sum := sha256.Sum256(detail)
	short := Fields{"cut": string(detail), "sha256": hex.EncodeToString(sum[:])}
	var named struct{ Target string }
	if json.Unmarshal(detail, &named) == nil && named.Target != "" {
		short["target"] = named.Target
	}
	return short.encoded()
}
