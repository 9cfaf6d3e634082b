package kerberos

import "github.com/twmb/franz-go/pkg/kbin"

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
