package fetch

import (
	"sync"

	"millrace/engine"
)

// spanPool has the lists of spans. A backlog of small batches in memory needs thousands for each response. A request has a list only
// from a read until it responds or waits, so the many that wait keep no long ones.
var spanPool = sync.Pool{New: func() any { return new([]engine.Span) }}

// spansKept limits the length of a list in spanPool.
const spansKept = 1 << 16

// borrowSpans gives the request an empty list.
func (r *fetchRequest) borrowSpans() {
	if r.spansAt == nil {
		r.spansAt = spanPool.Get().(*[]engine.Span)
		r.spans = *r.spansAt
	}
	r.spans = r.spans[:0]
}

// returnSpans gives the list back. Its spans must be cleared.
func (r *fetchRequest) returnSpans() {
	if r.spansAt != nil && cap(r.spans) <= spansKept {
		*r.spansAt = r.spans[:0]
		spanPool.Put(r.spansAt)
	}
	r.spans, r.spansAt = nil, nil
}
