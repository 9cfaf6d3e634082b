package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/broker/config"
	"millrace/internal/cadence"
)

// scratchBytesMax is the size from which a topic of a comparison is replaced. Retention would not bound it, because Kafka applies
// that only every five minutes.
const scratchBytesMax = 4e9

// scratchTopics gives the slices of one cluster a topic that no other client uses. At most one exists at a time.
type scratchTopics struct {
	o        *Options // its Topic is the current one
	base     string   // what the user has chosen of the name
	prefix   string   // of all its topics
	settings map[string]*string
	created  int
	exists   bool    // or may exist, if its creation got no response
	bytes    float64 // written to it
}

func newScratchTopics(o *Options, cache, flush bool) *scratchTopics {
	t := &scratchTopics{o: o, base: o.Topic, prefix: fmt.Sprintf("%s-%08x-", o.Topic, rand.Uint32()), settings: map[string]*string{}}
	if cache {
		t.settings[config.WriteCaching] = new("true")
	}
	if flush {
		t.settings[config.FlushMessages] = new("1")
	}
	if o.Sample != nil && o.Sample.largest() > 1<<20 { // Kafka's default limit
		t.settings[config.MaxMessageBytes] = new(strconv.Itoa(o.Sample.largest()))
	}
	return t
}

func (t *scratchTopics) isFull() bool { return t.bytes >= scratchBytesMax }

// renew replaces the topic by an empty one, and returns its replication factor.
func (t *scratchTopics) renew(ctx context.Context) (replicas int16, err error) {
	if err := cmp.Or(t.remove(ctx), ctx.Err()); err != nil {
		return 0, err
	}
	t.created++
	t.o.Topic, t.exists, t.bytes = t.prefix+strconv.Itoa(t.created), true, 0
	err = t.admin(ctx, func(ctx context.Context, admin *kadm.Client) error {
		create := func() (kadm.CreateTopicResponse, error) {
			return admin.CreateTopic(ctx, cmp.Or(t.o.Partitions, 1), cmp.Or(t.o.Replicas, -1), t.settings, t.o.Topic)
		}
		r, err := create()
		if errors.Is(err, kerr.InvalidConfig) && t.settings[config.WriteCaching] != nil { // Kafka caches without that setting
			delete(t.settings, config.WriteCaching)
			r, err = create()
		}
		if replicas = r.ReplicationFactor; errors.Is(err, kerr.TopicAuthorizationFailed) {
			t.exists = false
			return fmt.Errorf("the user needs all rights on the topics that begin with %s", t.base)
		}
		if err != nil && r.ErrMessage != "" {
			return fmt.Errorf("%s: %w", r.ErrMessage, err)
		}
		return err
	})
	if err != nil {
		return 0, fmt.Errorf("create topic %s: %w", t.o.Topic, err)
	}
	return replicas, nil
}

// settingDelay is the time that a changed setting gets to reach all brokers. Kafka responds when its controller has stored the change.
const settingDelay = 300 * time.Millisecond

// flush returns when the topic's records are on the disks. Kafka would write them up to half a minute later, during a slice of the other
// cluster. It has no request for a flush, but with flush.messages=1 the next record of a partition causes one.
func (t *scratchTopics) flush(ctx context.Context) error {
	client, err := kgo.NewClient(append(t.o.seedOpts(), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DisableIdempotentWrite())...)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, topicWait)
	defer cancel()
	alter := func(change kadm.AlterConfig) error {
		r, err := kadm.NewClient(client).AlterTopicConfigs(ctx, []kadm.AlterConfig{change}, t.o.Topic)
		if err != nil || len(r) == 0 {
			return err
		}
		return r[0].Err
	}
	if err := alter(kadm.AlterConfig{Op: kadm.SetConfig, Name: config.FlushMessages, Value: new("1")}); err != nil {
		return err
	}
	_ = cadence.Sleep(ctx, settingDelay) // after the end of ctx, the next requests fail too
	var records []*kgo.Record
	for p := range cmp.Or(t.o.Partitions, 1) {
		records = append(records, &kgo.Record{Topic: t.o.Topic, Partition: p})
	}
	err = client.ProduceSync(ctx, records...).FirstErr()
	if restored := alter(kadm.AlterConfig{Op: kadm.DeleteConfig, Name: config.FlushMessages}); restored != nil {
		t.bytes = scratchBytesMax // the next slice must not have this topic's promise
		return cmp.Or(err, restored)
	}
	return err
}

// remove deletes the topic, if there is one.
func (t *scratchTopics) remove(ctx context.Context) error {
	if !t.exists {
		return nil
	}
	t.exists = false
	err := t.admin(ctx, func(ctx context.Context, admin *kadm.Client) error {
		_, err := admin.DeleteTopic(ctx, t.o.Topic)
		return err
	})
	if err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) {
		return fmt.Errorf("topic %s is left, so delete it yourself: %v", t.o.Topic, err)
	}
	return nil
}

// admin runs f also after the end of ctx. A creation that was abandoned could otherwise take effect after the deletion.
func (t *scratchTopics) admin(ctx context.Context, f func(context.Context, *kadm.Client) error) error {
	client, err := kgo.NewClient(t.o.seedOpts()...)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), topicWait)
	defer cancel()
	return f(ctx, kadm.NewClient(client))
}
