package load

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// OpenLoop sends single records to a partition at fixed times, however slow the cluster is, and measures how long
// acknowledgements paused.
type OpenLoop struct {
	mu    sync.Mutex
	acked []time.Time // when records were acknowledged, in order
	due   time.Time   // when the latest of them was due

	cancel context.CancelFunc
	ended  sync.WaitGroup
}

// OpenLoopEvery is the time between two records.
const OpenLoopEvery = 2 * time.Millisecond

// ErrPaused is returned if acknowledgements did not continue in time.
var ErrPaused = errors.New("no acknowledgement")

// StartOpenLoop starts an OpenLoop. The client needs a manual partitioner.
func StartOpenLoop(ctx context.Context, client *kgo.Client, topic string, partition int32) *OpenLoop {
	l := &OpenLoop{}
	ctx, l.cancel = context.WithCancel(ctx)
	l.ended.Go(func() {
		tick := time.NewTicker(OpenLoopEvery)
		defer tick.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case due := <-tick.C:
				client.Produce(ctx, &kgo.Record{Topic: topic, Partition: partition, Value: []byte("x")}, func(_ *kgo.Record, err error) {
					if err == nil {
						l.acknowledge(due, time.Now())
					}
				})
			}
		}
	})
	return l
}

// Stop stops sending. Records in flight may still be acknowledged.
func (l *OpenLoop) Stop() {
	l.cancel()
	l.ended.Wait()
}

func (l *OpenLoop) acknowledge(due, at time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.acked = append(l.acked, at)
	if due.After(l.due) {
		l.due = due
	}
}

// Flows waits for the acknowledgement of a record that was due at since or later. It returns ErrPaused after atMost.
func (l *OpenLoop) Flows(ctx context.Context, since time.Time, atMost time.Duration) error {
	for began := time.Now(); ; {
		l.mu.Lock()
		due := l.due
		l.mu.Unlock()
		switch {
		case !due.Before(since):
			return nil
		case time.Since(began) > atMost:
			return fmt.Errorf("%w for %v", ErrPaused, atMost)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(OpenLoopEvery):
		}
	}
}

// Pause returns the longest time between two consecutive acknowledgements of which the second one came after since.
func (l *OpenLoop) Pause(since time.Time) (longest time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := len(l.acked) - 1; i > 0 && l.acked[i].After(since); i-- {
		longest = max(longest, l.acked[i].Sub(l.acked[i-1]))
	}
	return longest
}

// Acknowledged returns the number of acknowledged records.
func (l *OpenLoop) Acknowledged() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return int64(len(l.acked))
}
