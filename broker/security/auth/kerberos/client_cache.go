package kerberos

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jcmturner/gokrb5/v8/credentials"
	"github.com/twmb/franz-go/pkg/kbin"
)

// ticketCache has the tickets of a cache file that have not expired. There is at least one.
type ticketCache struct {
	path    string
	tickets []*heldTicket // the newest first
}

// readCache reads a ticket cache, which must belong to principal unless that is empty.
func readCache(path, principal string) (_ *ticketCache, err error) {
	if kind, _, typed := strings.Cut(path, ":"); typed && !strings.Contains(kind, "/") {
		return nil, fmt.Errorf("the ticket cache %s is not a file, and only files can be read: export KRB5CCNAME=FILE:PATH, and run kinit", path)
	}
	damaged := fmt.Errorf("%s is no ticket cache, or is damaged: run kinit", path)
	defer survive(&err, damaged)
	content, err := readFile(path)
	if err != nil {
		return nil, fmt.Errorf("ticket cache: %w: run kinit", err)
	}
	var file credentials.CCache
	if !isWholeCache(content) || file.Unmarshal(slices.Clip(content)) != nil { // gokrb5 would read on into the capacity
		return nil, damaged
	}
	if owner := file.GetClientPrincipalName().PrincipalNameString() + "@" + file.GetClientRealm(); principal != "" && !strings.EqualFold(principal, owner) {
		return nil, fmt.Errorf("the ticket cache %s belongs to %q, not to %s: run kinit %[3]s", path, owner, principal)
	}
	c, entries := &ticketCache{path: path}, file.GetEntries()
	for _, e := range slices.Backward(entries) {
		t := &heldTicket{key: e.Key, client: file.GetClientPrincipalName(), realm: file.GetClientRealm()}
		if t.ticket.Unmarshal(e.Ticket) != nil {
			return nil, damaged
		}
		if time.Now().Before(e.EndTime) {
			c.tickets = append(c.tickets, t)
		}
	}
	switch {
	case len(entries) == 0:
		return nil, fmt.Errorf("the ticket cache %s has no tickets: run kinit", path)
	case len(c.tickets) == 0:
		return nil, fmt.Errorf("the tickets in %s have expired: run kinit", path)
	}
	return c, nil
}

// ticketFor returns the ticket for a service, or else the ticket-granting ticket of the client's realm.
func (c *ticketCache) ticketFor(service string) (*heldTicket, error) {
	for _, name := range []string{service, "krbtgt/" + c.tickets[0].realm} {
		if i := slices.IndexFunc(c.tickets, func(t *heldTicket) bool { return strings.EqualFold(t.ticket.SName.PrincipalNameString(), name) }); i >= 0 {
			return c.tickets[i], nil
		}
	}
	return nil, fmt.Errorf("%s has a ticket for %.200q, but no valid one for %s and no ticket-granting ticket: run kinit", c.path, c.tickets[0].ticket.SName.PrincipalNameString(), service)
}

// isWholeCache reports whether b has the layout of a ticket cache of version 3 or 4, with counts and lengths that fit into it.
// gokrb5 allocates by these counts before it reads, so a damaged one could exhaust the memory.
func isWholeCache(b []byte) bool {
	r := kbin.Reader{Src: b}
	data := func() { r.Span(int(r.Uint32())) }
	list := func(n uint32, item func()) {
		for ; n > 0 && r.Ok(); n-- {
			item()
		}
	}
	principal := func() {
		r.Int32() // the type of the name
		components := r.Uint32()
		data() // the realm
		list(components, data)
	}
	typedData := func() { r.Int16(); data() }
	version := r.Uint16()
	if version == 0x0504 {
		r.Span(int(r.Uint16())) // the header
	} else if version != 0x0503 {
		return false
	}
	for principal(); len(r.Src) > 0; {
		principal() // the client
		principal() // the server
		if version == 0x0503 {
			r.Int16() // the type of the key is there twice
		}
		typedData()                 // the key
		r.Span(4*4 + 1 + 4)         // the times and flags
		list(r.Uint32(), typedData) // the addresses
		list(r.Uint32(), typedData) // the authorization data
		data()                      // the ticket
		data()                      // the second ticket
	}
	return r.Ok()
}
