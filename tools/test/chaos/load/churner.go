package load

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/tools/test/chaos/history"
)

// Churner creates and deletes topics, and lists all topics after each change. It needs a standalone broker: a node of a
// cluster may list a change late.
type Churner struct{ Target *Target }

const (
	churnEvery   = 40 * time.Millisecond
	churnTimeout = 5 * time.Second
	// churnTopics is the number of topics that exist at a time. The oldest is deleted, so the listing after a restart
	// checks the newest ones.
	churnTopics = 4
)

// Run changes topics until ctx ends.
func (c *Churner) Run(ctx context.Context) error {
	client, err := c.Target.client()
	if err != nil {
		return err
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	var existing []string
	for n := 0; ctx.Err() == nil; n++ {
		if name := fmt.Sprintf("churn-%d", n); c.create(ctx, admin, name) {
			existing = append(existing, name)
		}
		if len(existing) > churnTopics {
			c.delete(ctx, admin, existing[0])
			existing = existing[1:]
		}
		for ctx.Err() == nil && c.list(ctx, client) != nil {
			rest(ctx, churnEvery)
		}
		rest(ctx, churnEvery)
	}
	return nil
}

// create reports whether the creation was acknowledged.
func (c *Churner) create(ctx context.Context, admin *kadm.Client, name string) bool {
	ctx, cancel := context.WithTimeout(ctx, churnTimeout)
	defer cancel()
	if _, err := admin.CreateTopic(ctx, 2, 1, nil, name); err != nil {
		return false
	}
	c.record(history.Created, name)
	return true
}

func (c *Churner) delete(ctx context.Context, admin *kadm.Client, name string) {
	ctx, cancel := context.WithTimeout(ctx, churnTimeout)
	defer cancel()
	c.record(history.Deleting, name)
	if _, err := admin.DeleteTopic(ctx, name); err == nil {
		c.record(history.Deleted, name)
	}
}

// list sends its own Metadata request, because kadm answers from the client's cache.
func (c *Churner) list(ctx context.Context, client *kgo.Client) error {
	ctx, cancel := context.WithTimeout(ctx, churnTimeout)
	defer cancel()
	resp, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, client)
	if err != nil {
		return err
	}
	var names []string
	for _, t := range resp.Topics {
		if t.Topic != nil {
			names = append(names, *t.Topic)
		}
	}
	c.record(history.Topics, strings.Join(names, " "))
	return nil
}

func (c *Churner) record(kind history.Kind, text string) {
	c.Target.Recorder.Add(history.Event{Kind: kind, Client: ChurnerNumber, Text: text})
}
