package load

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/tools/test/chaos/history"
)

// ListReader reads the committed elements of lists from the beginning.
type ListReader struct {
	number int32
	kind   history.Kind
	target *Target
	client *kgo.Client

	positions
}

// NewListReader returns a reader that reads lists until it is stopped.
func NewListReader(t *Target, n int) (*ListReader, error) {
	return newListReader(t, int32(FirstListReader+n), history.Element)
}

func newListReader(t *Target, number int32, kind history.Kind) (*ListReader, error) {
	// Markers are needed because they are the last records of the lists.
	client, err := t.client(append(consuming(), kgo.ConsumePartitions(t.beginnings()), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords())...)
	return &ListReader{number: number, kind: kind, target: t, client: client}, err
}

// Run reads until ctx ends.
func (r *ListReader) Run(ctx context.Context) {
	defer r.client.Close()
	for ctx.Err() == nil {
		r.poll(ctx)
	}
}

// poll reads once and reports whether there were records.
func (r *ListReader) poll(ctx context.Context) bool {
	polling, cancel := context.WithTimeout(ctx, 500*time.Millisecond)
	defer cancel()
	fetches := r.client.PollFetches(polling)
	var events []history.Event
	fetches.EachRecord(func(record *kgo.Record) {
		w := history.Where{Topic: record.Topic, Partition: record.Partition}
		if !record.Attrs.IsControl() {
			events = append(events, read(history.Event{Kind: r.kind, Client: r.number, Where: w, Offset: record.Offset}, record.Value))
		}
		r.passed(w, record.Offset)
	})
	r.target.Recorder.Add(events...)
	return fetches.NumRecords() > 0
}

// LastOfLists reads lists up to their ends with a new client. There must be no writes meanwhile.
func LastOfLists(ctx context.Context, t *Target, ends map[history.Where]int64) error {
	r, err := newListReader(t, LastReader, history.FinalElement)
	if err != nil {
		return err
	}
	defer r.client.Close()
	behind := func() (some bool) {
		t.Everywhere(func(w history.Where) { some = some || r.Position(w) < ends[w] })
		return some
	}
	for heard := time.Now(); behind(); {
		if r.poll(ctx) {
			heard = time.Now()
		} else if time.Since(heard) > lastStall {
			break // the checker reports lists without a FinalList event
		}
		if err := ctx.Err(); err != nil {
			return err
		}
	}
	t.Everywhere(func(w history.Where) {
		if r.Position(w) >= ends[w] {
			t.Recorder.Add(history.Event{Kind: history.FinalList, Client: LastReader, Where: w, Offset: ends[w]})
		}
	})
	return nil
}
