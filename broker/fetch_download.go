package broker

import (
	"errors"
	"sync/atomic"
	"time"

	"millrace/broker/replica"
	"millrace/engine"
)

// Records that are only in the object store must be downloaded first. A request waits for that as for new records, without a
// worker, and only while its other partitions have too few records. The download goes on if the request is answered.

// fetchDownloads is the state of a request that waits for downloads.
type fetchDownloads struct {
	ended atomic.Uint64 // calls of wake; it only grows, also from one pooled request to the next
	wake  func()        // made once, so that a read allocates nothing
	seen  uint64        // ended at the beginning of the last read, plus one
	some  bool          // a partition of the last read waits for a download
	until time.Time     // end of remote.fetch.max.wait.ms; zero before the first download
}

func newFetchRequest() *fetchRequest {
	r := new(fetchRequest)
	r.downloads.wake = func() {
		r.downloads.ended.Add(1)
		r.Progressed()
	}
	return r
}

// begin is called before the partitions are read.
func (d *fetchDownloads) begin() { d.seen, d.some = d.ended.Load()+1, false }

// arrived reports whether a download has ended since the last read began to wait for it.
func (d *fetchDownloads) arrived() bool { return d.some && d.ended.Load() >= d.seen }

// readTiers reads a partition from its log or the store. It returns no records and no error while they are downloaded, and
// does not ask again until a download has ended.
func (r *fetchRequest) readTiers(p *fetchPart, q engine.ReadRequest) (spans []engine.Span, found replica.Records, downloading bool, err error) {
	d := &r.downloads
	if p.downloadSeen != d.seen {
		spans, found, err = p.part.ReadOrWake(q, r.h.Isolation == 1, r.spans, d.wake)
		if !errors.Is(err, replica.ErrDownloading) {
			return spans, found, false, err
		}
	}
	p.downloadSeen, d.some = d.seen, true
	if d.until.IsZero() {
		d.until = r.b.now().Add(r.b.conf.RemoteFetchMaxWait())
	}
	return r.spans, found, true, nil
}

// deadline returns when the wait of a request ends. One without any records waits for a download at least for
// remote.fetch.max.wait.ms, as in Kafka.
func (r *fetchRequest) deadline() time.Time {
	if d := &r.downloads; r.starved && d.until.After(r.dead) {
		return d.until
	}
	return r.dead
}
