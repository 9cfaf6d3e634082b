package tier

import (
	"time"

	"millrace/broker/replica"
)

// backlog knows since when committed records wait for their upload, oldest first. It begins empty with each leader epoch.
type backlog []sighting

// sighting says that the records below end were committed at a time.
type sighting struct {
	end int64
	at  time.Duration
}

// note forgets what is uploaded and adds the present high watermark. Sightings are an eighth of the backlog's age apart, so
// that their number grows with the logarithm of an outage.
func (b *backlog) note(p *replica.Partition, uploaded int64, now time.Duration) {
	uploaded = max(uploaded, p.Log().LogStartOffset())
	for len(*b) > 0 && (*b)[0].end <= uploaded {
		*b = (*b)[1:]
	}
	hw := p.HighWatermark()
	switch n := len(*b); {
	case hw <= uploaded:
		*b = nil
	case n == 0, hw > (*b)[n-1].end && now-(*b)[n-1].at > (now-(*b)[0].at)/8:
		*b = append(*b, sighting{hw, now})
	}
}

// age returns for how long the record at an offset has waited, or 0 if it has not been seen.
func (b backlog) age(offset int64, now time.Duration) time.Duration {
	for _, s := range b {
		if s.end > offset {
			return now - s.at
		}
	}
	return 0
}
