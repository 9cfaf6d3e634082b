package mirror_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"millrace/broker"
	"millrace/broker/config"
	"millrace/broker/mirror"
	"millrace/broker/mirror/link"
	"millrace/broker/mirror/promote"
	"millrace/broker/protocol/mirrorapi"
	"millrace/engine"
	"millrace/engine/batch"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// mirrorRig is a source, and the link through which the mirror "old" reaches it.
type mirrorRig struct {
	t             *testing.T
	source        *testcluster.Broker
	sourceDir     string
	stopSource    func()
	sourceOptions []func(*broker.Options)
	here          *testcluster.Broker                // gets the commands
	down          atomic.Bool                        // see takeDown
	outages       atomic.Int64                       // counts the calls of takeDown
	before        atomic.Pointer[func(kmsg.Request)] // called before each request to one broker of the source
	after         atomic.Pointer[func(*kmsg.FetchResponse)]
}

// newMirrorRig starts a source. The caller starts the brokers that mirror it.
func newMirrorRig(t *testing.T, sourceOptions ...func(*broker.Options)) *mirrorRig {
	if testing.Short() {
		t.Skip("runs two clusters")
	}
	r := &mirrorRig{t: t, sourceDir: t.TempDir(), sourceOptions: sourceOptions}
	r.startSource()
	return r
}

// newMirrorPair is newMirrorRig with one broker that mirrors.
func newMirrorPair(t *testing.T) *mirrorRig {
	r := newMirrorRig(t)
	r.here, _ = testcluster.StartBroker(t, t.TempDir(), r.options)
	return r
}

// startSource starts the source, on the port that it had before.
func (r *mirrorRig) startSource() {
	r.source, r.stopSource = testcluster.StartBroker(r.t, r.sourceDir, func(o *broker.Options) {
		for _, change := range r.sourceOptions {
			change(o)
		}
		if r.source != nil {
			o.Listeners = []config.Listener{{Name: "PLAINTEXT", Host: "127.0.0.1", Port: r.source.Addr().(*net.TCPAddr).Port}}
		}
	})
}

func (r *mirrorRig) options(o *broker.Options) {
	o.Hooks.Mirrors = func(m *mirror.Options) {
		m.Timing = mirror.Timing{Timing: promote.Timing{Quiet: 200 * time.Millisecond, Ready: 10 * time.Second, Closing: 20 * time.Second}, Topics: 200 * time.Millisecond, Reopen: 30 * time.Second}
		dial := m.Dial
		m.Dial = func(bootstrap []string, login []byte) (link.Source, error) {
			s, err := dial(bootstrap, login)
			return riggedSource{s, r}, err
		}
	}
}

type riggedSource struct {
	link.Source
	r *mirrorRig
}

var errLinkDown = errors.New("the link is down")

// takeDown takes the link to the source down. The responses to all requests in progress are lost, even if the link is up
// again when they arrive.
func (r *mirrorRig) takeDown() {
	r.down.Store(true)
	r.outages.Add(1)
}

// overLink sends a request to one broker, unless the link is down.
func overLink[R kmsg.Response](r *mirrorRig, req kmsg.Request, send func() (R, error)) (none R, err error) {
	if f := r.before.Load(); f != nil {
		(*f)(req)
	}
	outages := r.outages.Load()
	if r.down.Load() {
		return none, errLinkDown
	}
	resp, err := send()
	if r.outages.Load() != outages {
		return none, errLinkDown
	}
	return resp, err
}

func (s riggedSource) Broker(ctx context.Context, id int32, req kmsg.Request) (kmsg.Response, error) {
	return overLink(s.r, req, func() (kmsg.Response, error) { return s.Source.Broker(ctx, id, req) })
}

func (s riggedSource) Fetch(ctx context.Context, id int32, req *kmsg.FetchRequest, buffer *[]byte) (*kmsg.FetchResponse, error) {
	resp, err := overLink(s.r, req, func() (*kmsg.FetchResponse, error) { return s.Source.Fetch(ctx, id, req, buffer) })
	if f := s.r.after.Load(); f != nil && err == nil {
		(*f)(resp)
	}
	return resp, err
}

func (s riggedSource) Any(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	if s.r.down.Load() {
		return nil, errLinkDown
	}
	return s.Source.Any(ctx, req)
}

func (r *mirrorRig) try(req mirrorapi.Request) (mirrorapi.Response, error) {
	req.Mirror = "old"
	return mirrorapi.Call(testcluster.Context(r.t), r.here, req)
}

func (r *mirrorRig) do(req mirrorapi.Request) mirrorapi.Response {
	r.t.Helper()
	resp, err := r.try(req)
	if err != nil {
		r.t.Fatal(err)
	}
	return resp
}

func (r *mirrorRig) start(s mirrorapi.Start) *mirrorapi.Started {
	r.t.Helper()
	s.From = []string{r.source.Addr().String()}
	return r.do(mirrorapi.Request{Start: &s}).Started
}

func (r *mirrorRig) status() mirrorapi.Status {
	r.t.Helper()
	return r.do(mirrorapi.Request{Status: &mirrorapi.Inquiry{Partitions: true}}).Mirrors[0]
}

// awaitProblem waits until the status has a problem with these words.
func (r *mirrorRig) awaitProblem(words string) {
	r.t.Helper()
	eventually.True(r.t, "the problem "+words, func() bool {
		return slices.ContainsFunc(r.status().Problems, func(p mirrorapi.Problem) bool { return strings.Contains(p.Text, words) })
	})
}

// batchesOf returns the committed batches of a replica, without their leader epochs.
func batchesOf(b *testcluster.Broker, topic string, index int32) (all []string) {
	p := b.Partitions.Get(topic, index)
	if p == nil {
		return nil
	}
	all = append(all, fmt.Sprint("from ", p.Log().LogStartOffset(), " to ", p.HighWatermark(), ", stable to ", p.LastStableOffset()))
	for offset := p.Log().LogStartOffset(); offset < p.HighWatermark(); {
		raw, err := p.Log().ReadCopy(offset, p.HighWatermark(), engine.MaxBatchBytes)
		if err != nil || len(raw) == 0 {
			return nil
		}
		for len(raw) > 0 {
			h, _ := batch.ParseHeader(raw)
			all, raw, offset = append(all, fmt.Sprint(h.BaseOffset, h.CRC)), raw[h.Size():], h.NextOffset()
		}
	}
	return all
}

// awaitEqual waits until replicas have the source's batches at the same offsets.
func (r *mirrorRig) awaitEqual(topic string, index int32, on ...*testcluster.Broker) {
	r.t.Helper()
	if len(on) == 0 {
		on = []*testcluster.Broker{r.here}
	}
	for _, b := range on {
		eventually.True(r.t, fmt.Sprintf("a copy of %s-%d on node %d", topic, index, b.NodeID), func() bool {
			want := batchesOf(r.source, topic, index)
			return want != nil && slices.Equal(want, batchesOf(b, topic, index))
		})
	}
}

// transact writes one record in a transaction, and leaves that open if end is nil.
func (r *mirrorRig) transact(id, topic, value string, end *kgo.TransactionEndTry) {
	r.t.Helper()
	c, ctx := testcluster.Client(r.t, r.source, kgo.TransactionalID(id)), testcluster.Context(r.t)
	err := c.BeginTransaction()
	if err == nil {
		err = c.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte(value)}).FirstErr()
	}
	if err == nil && end != nil {
		err = c.EndTransaction(ctx, *end)
	}
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *mirrorRig) trimSource(topic string, offset int64) {
	r.t.Helper()
	if err := r.source.Partitions.Get(topic, 0).DeleteBefore(offset); err != nil {
		r.t.Fatal(err)
	}
}

// produceSteadily writes numbered records to partition 0 until stop is called, which returns their number. Each must get its
// number for an offset.
func produceSteadily(t *testing.T, c *kgo.Client, topic string, from int) (acked *atomic.Int64, stop func() int) {
	var stopping atomic.Bool
	acked, sent := new(atomic.Int64), make(chan int)
	ctx := testcluster.Context(t)
	go func() {
		i := from
		for ; !stopping.Load() && ctx.Err() == nil; i++ {
			want := int64(i)
			c.Produce(ctx, &kgo.Record{Topic: topic, Key: fmt.Appendf(nil, "k%d", i), Value: fmt.Appendf(nil, "value %d", i)}, func(r *kgo.Record, err error) {
				if acked.Add(1); err != nil || r.Offset != want {
					t.Errorf("record %d: offset %d, %v", want, r.Offset, err)
					stopping.Store(true)
				}
			})
		}
		sent <- i
	}()
	return acked, func() int {
		stopping.Store(true)
		n := <-sent
		if err := c.Flush(ctx); err != nil {
			t.Fatal(err)
		}
		return n
	}
}
