package load

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/tools/test/chaos/history"
)

// lastStall is the time without a record after which the last reader gives up.
const lastStall = 20 * time.Second

// Ends returns the end offset of every partition. Newly elected leaders may return a retriable error, so it retries for
// up to lastStall.
func (t *Target) Ends(ctx context.Context) (map[history.Where]int64, error) {
	for began := time.Now(); ; {
		ends, err := t.endsNow(ctx)
		if !kerr.IsRetriable(err) || time.Since(began) > lastStall {
			return ends, err
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(50 * time.Millisecond):
		}
	}
}

func (t *Target) endsNow(ctx context.Context) (map[history.Where]int64, error) {
	client, err := t.client()
	if err != nil {
		return nil, err
	}
	defer client.Close()
	listed, err := kadm.NewClient(client).ListEndOffsets(ctx, t.Topics...)
	if err != nil {
		return nil, err
	}
	ends := map[history.Where]int64{}
	t.Everywhere(func(w history.Where) {
		end, ok := listed.Lookup(w.Topic, w.Partition)
		switch {
		case !ok:
			err = fmt.Errorf("%v: no end offset", w)
		case end.Err != nil:
			err = fmt.Errorf("%v: end offset: %w", w, end.Err)
		}
		ends[w] = end.Offset
	})
	return ends, err
}

// Last reads all partitions from start to end with a new client, and returns the end offsets. There must be no writes
// meanwhile.
func Last(ctx context.Context, t *Target) (map[history.Where]int64, error) {
	ends, err := t.Ends(ctx)
	if err != nil {
		return nil, err
	}
	for w, end := range ends {
		t.Recorder.Add(history.Event{Kind: history.FinalEnd, Client: LastReader, Where: w, Offset: end})
	}
	return ends, t.readTo(ctx, ends, &positions{}, LastReader, history.Final)
}

// readTo reads each partition with a new client, from its position in at to at least its end, and records events of one kind.
func (t *Target) readTo(ctx context.Context, ends map[history.Where]int64, at *positions, number int32, kind history.Kind) error {
	from, open := map[string]map[int32]kgo.Offset{}, map[history.Where]int64{}
	for w, end := range ends {
		if at.Position(w) >= end {
			continue
		}
		open[w] = end
		if from[w.Topic] == nil {
			from[w.Topic] = map[int32]kgo.Offset{}
		}
		from[w.Topic][w.Partition] = kgo.NewOffset().At(at.Position(w))
	}
	if len(open) == 0 {
		return nil
	}
	client, err := t.client(append(consuming(), kgo.ConsumePartitions(from))...)
	if err != nil {
		return err
	}
	defer client.Close()
	heard := time.Now()
	for op := int64(1); len(open) > 0 && ctx.Err() == nil; op++ {
		polling, cancel := context.WithTimeout(ctx, time.Second)
		fetches := client.PollFetches(polling)
		cancel()
		events := shown(fetches, number, op, kind)
		t.Recorder.Add(events...)
		t.Recorder.Add(t.raisedEpochs(fetches)...)
		for i := range events {
			if e := &events[i]; e.Kind == kind {
				at.passed(e.Where, e.Offset)
				if end, ok := open[e.Where]; ok { // the records of finished partitions do not count as progress
					heard = time.Now()
					if e.Offset >= end-1 {
						delete(open, e.Where)
					}
				}
			}
		}
		if time.Since(heard) > lastStall {
			for w, end := range open {
				t.Recorder.Brokef("%v cannot be read to its end %d within %v", w, end, lastStall)
			}
			return nil
		}
	}
	return ctx.Err()
}
