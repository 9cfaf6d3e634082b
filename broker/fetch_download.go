package broker

import (
	"time"

	"millrace/broker/replica"
	"millrace/engine"
)

func newFetchRequest() *fetchRequest {
	r := new(fetchRequest)
	r.downloads.Init(r.Progressed)
	return r
}

// readTiers reads a partition from its log or the store; see remote.Wait.
func (r *fetchRequest) readTiers(p *fetchPart, q engine.ReadRequest) (spans []engine.Span, found replica.Records, downloading bool, err error) {
	if spans, found, downloading, err = r.downloads.Read(p.part, &p.download, q, r.h.Isolation == 1, r.spans); downloading {
		r.downloads.WaitUntil(r.b.now().Add(r.b.conf.RemoteFetchMaxWait()))
	}
	return spans, found, downloading, err
}

// deadline returns when the wait of a request ends.
func (r *fetchRequest) deadline() time.Time { return r.downloads.Deadline(r.dead, r.starved) }
