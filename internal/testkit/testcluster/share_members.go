package testcluster

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"millrace/broker/protocol/errcode"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ShareMembers is some members of a share group that note what they accept.
type ShareMembers struct {
	t        *testing.T
	B        *Broker
	mu       sync.Mutex
	accepted map[string]int
	returned int
	news     chan struct{}
}

// NewShareMembers returns the share group "queue", which reads the topic "jobs" from its start, without members.
func NewShareMembers(t *testing.T, b *Broker) *ShareMembers {
	AlterResource(t, Client(t, b), kmsg.ConfigResourceTypeGroupConfig, "queue", map[string]string{"share.auto.offset.reset": "earliest"}, errcode.None)
	return &ShareMembers{t: t, B: b, accepted: map[string]int{}, news: make(chan struct{}, 1)}
}

// Join runs a member until stop is called. It returns every tenth record at its first delivery.
func (c *ShareMembers) Join() (stop func()) {
	cl := Client(c.t, c.B, kgo.ShareGroup("queue"), kgo.ConsumeTopics("jobs"))
	ctx, cancel := context.WithCancel(c.t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		for ctx.Err() == nil {
			f := cl.PollRecords(ctx, 20)
			f.EachError(func(topic string, p int32, err error) {
				if !errors.Is(err, context.Canceled) && !errors.Is(err, kgo.ErrClientClosed) {
					c.t.Errorf("%s-%d: %v", topic, p, err)
				}
			})
			f.EachRecord(c.work)
			if err := cl.FlushAcks(c.t.Context()); err != nil {
				c.t.Error(err)
			}
			select {
			case c.news <- struct{}{}:
			default:
			}
		}
	}()
	return func() { cancel(); <-done; cl.Close() }
}

func (c *ShareMembers) work(r *kgo.Record) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if r.Offset%10 == 3 && r.DeliveryCount() == 1 {
		c.returned++
		r.Ack(kgo.AckRelease)
		return
	}
	c.accepted[string(r.Value)]++
	r.Ack(kgo.AckAccept)
}

// Await waits until so many records were accepted, each once.
func (c *ShareMembers) Await(want int) {
	c.t.Helper()
	patience := time.After(ClientPatience)
	for {
		c.mu.Lock()
		have, returned := len(c.accepted), c.returned
		for v, n := range c.accepted {
			if n > 1 {
				c.t.Errorf("%s was accepted %d times", v, n)
			}
		}
		c.mu.Unlock()
		if have == want && returned > 0 {
			return
		}
		select {
		case <-c.news:
		case <-patience:
			c.t.Fatalf("%d of %d records were accepted, %d returned", have, want, returned)
		}
	}
}
