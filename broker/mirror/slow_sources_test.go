package mirror_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"millrace/broker"
	"millrace/broker/mirror"
	"millrace/broker/protocol/errcode"
	"millrace/broker/protocol/mirrorapi"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// startHere starts the broker that mirrors, with other durations than the rig's.
func (r *mirrorRig) startHere(change func(*mirror.Timing)) {
	r.here, _ = testcluster.StartBroker(r.t, r.t.TempDir(), r.options, func(o *broker.Options) {
		rigged := o.Hooks.Mirrors
		o.Hooks.Mirrors = func(m *mirror.Options) { rigged(m); change(&m.Timing) }
	})
}

func withhold(p *kmsg.FetchResponseTopicPartition) { p.RecordBatches = nil }

// Kafka gives up a read of tiered storage that takes too long, and returns no records.
func TestMirrorCopiesASourceWhoseReadsTimeOut(t *testing.T) {
	for name, inTime := range map[string]func(*kmsg.FetchRequest) bool{
		"a small read": func(req *kmsg.FetchRequest) bool { return req.Topics[0].Partitions[0].PartitionMaxBytes <= 256<<10 },
		"a long wait":  func(req *kmsg.FetchRequest) bool { return req.MaxWaitMillis >= 3000 },
	} {
		t.Run(name, func(t *testing.T) {
			r := newMirrorPair(t)
			p, src := r.proxy(kversion.Tip()), testcluster.Client(t, r.source)
			testcluster.ProduceN(t, src, "t", 0, 10)
			testcluster.ProduceN(t, src, "u", 0, 10)
			p.onFetch(func(req *kmsg.FetchRequest, resp *kmsg.FetchResponse) {
				if !inTime(req) {
					eachFetched(resp, withhold)
				}
			})
			p.start(mirrorapi.Start{})
			r.awaitEqual("t", 0)
			r.awaitEqual("u", 0)
		})
	}
}

// Kafka responds to a fetch that exceeds a quota with a pause, and without partitions.
func TestMirrorCopiesASourceWithAQuotaAndNamesIt(t *testing.T) {
	r := newMirrorPair(t)
	p := r.proxy(kversion.Tip())
	testcluster.ProduceN(t, testcluster.Client(t, r.source), "t", 0, 10)
	p.onFetch(func(req *kmsg.FetchRequest, resp *kmsg.FetchResponse) {
		if req.MaxBytes > 256<<10 {
			resp.ThrottleMillis, resp.Topics = 10, nil
		}
	})
	p.start(mirrorapi.Start{})
	r.awaitEqual("t", 0)
	if got := r.status().Problems; len(got) != 1 || !got[0].Notice || !strings.Contains(got[0].Next, "consumer_byte_rate") {
		t.Errorf("%+v", got)
	}
	r.do(mirrorapi.Request{Promote: &mirrorapi.Promote{}})
}

// A broker with ZooKeeper knows no topics until its controller has told them.
func TestMirrorTakesNoRestartForADeletion(t *testing.T) {
	for name, c := range map[string]struct {
		gone         time.Duration
		knowsBrokers bool
	}{"for a while": {time.Hour, true}, "without knowing brokers": {0, false}} {
		t.Run(name, func(t *testing.T) {
			r := newMirrorRig(t)
			r.startHere(func(d *mirror.Timing) { d.Gone, d.Ready = c.gone, time.Millisecond })
			p, src := r.proxy(kversion.Tip()), testcluster.Client(t, r.source)
			testcluster.ProduceN(t, src, "t", 0, 10)
			p.start(mirrorapi.Start{})
			r.awaitEqual("t", 0)
			var starting atomic.Bool
			starting.Store(true)
			p.tamper.Store(new(func(_ kmsg.Request, resp kmsg.Response) {
				if fetched, ok := resp.(*kmsg.FetchResponse); ok && starting.Load() {
					eachFetched(fetched, func(p *kmsg.FetchResponseTopicPartition) { p.ErrorCode = errcode.UnknownTopicID })
				}
				if metadata, ok := resp.(*kmsg.MetadataResponse); ok && starting.Load() {
					for i, t := range metadata.Topics {
						metadata.Topics[i] = kmsg.MetadataResponseTopic{Topic: t.Topic, ErrorCode: errcode.UnknownTopicOrPartition}
					}
					if !c.knowsBrokers {
						metadata.Brokers = nil
					}
				}
			}))
			eventually.True(t, "a switch that is refused for now", func() bool {
				_, err := r.try(mirrorapi.Request{Promote: &mirrorapi.Promote{DryRun: true}})
				said := fmt.Sprint(err, r.status().Problems)
				if strings.Contains(said, "delete") || strings.Contains(said, "--accept-loss") {
					t.Fatal(said)
				}
				return strings.Contains(said, "does not show it now")
			})
			starting.Store(false)
			testcluster.ProduceN(t, src, "t", 10, 10)
			r.awaitEqual("t", 0)
		})
	}
}
