package main

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"

	"millrace/internal/testkit/must"
)

const (
	topic      = "orders"
	partitions = 8
)

// endpoints returns the ready pods behind a port of the service for clients, if the network policy admits everyone there.
func (k *kube) endpoints(port int32) (addresses []string) {
	public := find[networkingv1.NetworkPolicy](k, fullName).Spec.Ingress[0].Ports
	for _, s := range find[corev1.Service](k, fullName).Spec.Ports {
		if s.Port != port || !slices.ContainsFunc(public, func(p networkingv1.NetworkPolicyPort) bool { return *p.Port == s.TargetPort }) {
			continue
		}
		for _, p := range k.pods {
			if a := k.address(p, s.TargetPort.StrVal); a != "" && p.healthy() {
				addresses = append(addresses, a)
			}
		}
	}
	return addresses
}

// producer writes numbered records with acks=all to all partitions, and counts the refusals that its client hides by retrying.
type producer struct {
	k        *kube
	options  []kgo.Opt
	client   *kgo.Client
	name     string // begins the key of its records
	stop     context.CancelFunc
	running  sync.WaitGroup
	acked    atomic.Int64 // all records below this number
	refusals atomic.Int64
}

// produce starts a producer at a port of the service, and returns when its first records are acknowledged.
func (k *kube) produce(port int32, options ...kgo.Opt) *producer {
	k.t.Helper()
	seeds := k.endpoints(port)
	if len(seeds) == 0 {
		k.t.Fatalf("no pod can be reached at port %d of the service", port)
	}
	p := &producer{k: k, name: strconv.Itoa(int(port)) + "-", options: append(options, kgo.SeedBrokers(seeds...), kgo.MetadataMinAge(50*time.Millisecond))}
	var err error
	p.client, err = kgo.NewClient(append(p.options, kgo.WithLogger(p), kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond }))...)
	must.OK(k.t, err)
	ctx, stop := context.WithCancel(context.Background())
	p.stop = stop
	p.running.Go(func() { p.run(ctx) })
	k.t.Cleanup(p.close)
	k.invariant = k.wantQuorum
	p.awaitProgress()
	return p
}

// wantQuorum fails if two of the three voters do not run. Producers then wait instead of being refused.
func (k *kube) wantQuorum() {
	down := slices.DeleteFunc([]string{node0, node1, node2}, func(name string) bool { return k.pods[name] != nil && k.pods[name].container.process != nil })
	if len(down) > 1 {
		k.t.Fatalf("%v are down at once", down)
	}
}

func (p *producer) run(ctx context.Context) {
	for pace := time.Tick(20 * time.Millisecond); ; <-pace {
		var records []*kgo.Record
		for i := range int32(partitions) {
			records = append(records, &kgo.Record{Partition: i, Key: []byte(p.key(p.acked.Load() + int64(i)))})
		}
		err := p.client.ProduceSync(ctx, records...).FirstErr()
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			p.k.t.Errorf("produce: %v", err)
			return
		}
		p.acked.Add(partitions)
	}
}

func (p *producer) key(n int64) string { return p.name + strconv.FormatInt(n, 10) }

func (p *producer) close() {
	p.stop()
	p.client.Close()
	p.running.Wait()
}

// Level is part of kgo.Logger.
func (p *producer) Level() kgo.LogLevel { return kgo.LogLevelDebug }

// Log is part of kgo.Logger, the only place where the client shows errors that it retries: in its summary of each response.
func (p *producer) Log(_ kgo.LogLevel, _ string, fields ...any) {
	for _, f := range fields {
		if text, _ := f.(string); strings.Contains(text, kerr.NotEnoughReplicas.Message) {
			p.refusals.Add(1)
		}
	}
}

// awaitProgress returns when every partition has acknowledged a record that was sent after the call.
func (p *producer) awaitProgress() {
	p.k.t.Helper()
	goal := p.acked.Load() + 2*partitions
	p.k.until("acknowledgements", func() bool { return p.acked.Load() >= goal })
}

// writeBacklog writes so much that a node that misses it needs many periods of the probes to catch up.
func (p *producer) writeBacklog() {
	var records []*kgo.Record
	value := make([]byte, 500_000)
	for i := range int32(400) {
		records = append(records, &kgo.Record{Partition: i % partitions, Value: value})
	}
	ctx, cancel := context.WithTimeout(context.Background(), waitLimit)
	defer cancel()
	must.OK(p.k.t, p.client.ProduceSync(ctx, records...).FirstErr())
}

// finish stops the producer. acks=all must never have been refused, and every acknowledged record must be there.
func (p *producer) finish() {
	t := p.k.t
	t.Helper()
	p.awaitProgress()
	p.close()
	if n := p.refusals.Load(); n > 0 {
		t.Errorf("acks=all was refused %d times for lack of in-sync replicas", n)
	}
	missing := map[string]bool{}
	for n := range p.acked.Load() {
		missing[p.key(n)] = true
	}
	consumer, err := kgo.NewClient(append(p.options, kgo.ConsumeTopics(topic), kgo.FetchMaxWait(100*time.Millisecond))...)
	must.OK(t, err)
	defer consumer.Close()
	ctx, cancel := context.WithTimeout(context.Background(), waitLimit)
	defer cancel()
	for len(missing) > 0 {
		if ctx.Err() != nil {
			t.Fatalf("%d of %d acknowledged records are missing", len(missing), p.acked.Load())
		}
		consumer.PollFetches(ctx).EachRecord(func(r *kgo.Record) { delete(missing, string(r.Key)) })
	}
	t.Logf("%d records were acknowledged and read", p.acked.Load())
}
