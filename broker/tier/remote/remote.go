package remote

import (
	"errors"
	"fmt"

	"millrace/broker/replica"
	"millrace/broker/tier/object"
	"millrace/broker/tier/reader"
	"millrace/engine"
	"millrace/engine/format"
)

// New returns the store of a replica.Set.
func New(r *reader.Reader) replica.Store { return remote{r} }

type remote struct{ reader *reader.Reader }

// Read implements replica.Store.
func (s remote) Read(at replica.Stored, q engine.ReadRequest, committedOnly bool, dst []engine.Span, wake func()) ([]engine.Span, replica.Records, error) {
	spans, found, err := s.reader.Read(viewOf(at), q, committedOnly, dst, wake)
	return spans, replica.Records{ReadInfo: found.ReadInfo, Aborted: found.Aborted}, translate(err)
}

// Search implements replica.Store.
func (s remote) Search(at replica.Stored, timestamp int64, wake func()) (replica.Found, error) {
	found, err := s.reader.Search(viewOf(at), timestamp, wake)
	return replica.Found(found), translate(err)
}

// MaxTimestamp implements replica.Store.
func (s remote) MaxTimestamp(at replica.Stored, wake func()) (replica.Found, error) {
	found, err := s.reader.MaxTimestamp(viewOf(at), wake)
	return replica.Found(found), translate(err)
}

// Seed implements replica.Store.
func (s remote) Seed(at replica.Stored, atLeast int64, wake func()) (*engine.Seed, error) {
	b, err := s.reader.Seed(viewOf(at), atLeast, wake)
	if err != nil {
		return nil, translate(err)
	}
	seed, err := format.DecodeSeed(b)
	if err == nil && (seed.Offset < atLeast || seed.Offset > at.End) {
		err = fmt.Errorf("a seed of offset %d, not between %d and %d", seed.Offset, atLeast, at.End)
	}
	return seed, translate(err)
}

func viewOf(at replica.Stored) reader.View {
	v := reader.View{
		Partition: object.Partition{Topic: at.TopicID, Run: at.Run, Index: at.Index},
		Start:     at.Start, End: at.End, Newest: object.Name(at.Newest),
	}
	if at.Log != nil {
		v.Log = at.Log
	}
	return v
}

// translate returns the error of package replica for one of the reader.
func translate(err error) error {
	switch {
	case err == nil, errors.Is(err, engine.ErrWouldBlock), errors.Is(err, engine.ErrOffsetOutOfRange):
		return err
	case errors.Is(err, reader.ErrPending):
		return replica.ErrDownloading
	}
	return fmt.Errorf("%w: %w", replica.ErrStore, err)
}
