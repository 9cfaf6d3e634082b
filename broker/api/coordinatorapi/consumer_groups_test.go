package coordinatorapi_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"syscall"
	"testing"
	"time"

	"millrace/broker"
	"millrace/broker/config"
	"millrace/broker/protocol/errcode"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// quickGroups makes members send many heartbeats.
func quickGroups(t *testing.T) func(*broker.Options) {
	return func(o *broker.Options) {
		o.Config = testcluster.Config(t, "group.consumer.heartbeat.interval.ms", "50", "group.consumer.assignment.interval.ms", "0")
	}
}

// audience is some consumers of a group that note what they read.
type audience struct {
	t    *testing.T
	b    *testcluster.Broker
	mu   sync.Mutex
	read map[string]int // by value

	restarts bool // the test stops the broker, and franz-go reports refused connections after 20 attempts
}

// join runs a consumer until stop is called.
func (a *audience) join(newer bool, opts ...kgo.Opt) (stop func()) {
	opts = append([]kgo.Opt{
		kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.HeartbeatInterval(50 * time.Millisecond), kgo.AutoCommitInterval(100 * time.Millisecond),
	}, opts...)
	if newer {
		opts = append(opts, kgo.Balancers(kgo.StickyBalancer()), kgo.ServerSideBalancer())
	}
	c := testcluster.Client(a.t, a.b, opts...)
	ctx, cancel := context.WithCancel(a.t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		for ctx.Err() == nil {
			f := c.PollFetches(ctx)
			f.EachError(func(topic string, p int32, err error) {
				expected := a.restarts && errors.Is(err, syscall.ECONNREFUSED)
				if !expected && !errors.Is(err, context.Canceled) && !errors.Is(err, kgo.ErrClientClosed) {
					a.t.Errorf("%s-%d: %v", topic, p, err)
				}
			})
			a.mu.Lock()
			f.EachRecord(func(r *kgo.Record) { a.read[string(r.Value)]++ })
			a.mu.Unlock()
		}
	}()
	return func() {
		cancel()
		<-done
		_ = c.CommitUncommittedOffsets(testcluster.Context(a.t)) // what it has polled is read
		c.Close()
	}
}

func (a *audience) count() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.read)
}

// A rolling change of running consumers to the newer protocol and back: every record is read, and no consumer hears an error.
func TestRunningConsumersChangeTheirProtocol(t *testing.T) {
	if testing.Short() {
		t.Skip("runs a cluster for seconds")
	}
	b, _ := testcluster.StartBroker(t, t.TempDir(), quickGroups(t))
	adm := kadm.NewClient(testcluster.Client(t, b))
	if _, err := adm.CreateTopic(testcluster.Context(t), 6, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	producer := testcluster.Client(t, b, kgo.DefaultProduceTopic("t"))
	a := &audience{t: t, b: b, read: map[string]int{}}
	written := 0
	// phase waits until the group has a type and as many members, and everything that was written meanwhile is read.
	phase := func(kind string, members int) {
		t.Helper()
		eventually.True(t, fmt.Sprintf("%d members of a %s group", members, kind), func() bool {
			for range 10 {
				producer.Produce(t.Context(), kgo.StringRecord(fmt.Sprint(written)), nil)
				written++
			}
			groups, err := adm.ListGroupsByType(testcluster.Context(t), []string{kind})
			if err != nil || groups["g"].State != "Stable" {
				return false
			}
			if kind == "consumer" {
				d, err := adm.DescribeConsumerGroups(testcluster.Context(t), "g")
				return err == nil && len(d["g"].Members) == members
			}
			d, err := adm.DescribeGroups(testcluster.Context(t), "g")
			return err == nil && len(d["g"].Members) == members
		})
		eventually.True(t, "every record is read", func() bool { return a.count() == written })
	}
	stop1, stop2 := a.join(false), a.join(false)
	phase("classic", 2)
	stop3 := a.join(true)
	phase("consumer", 3)
	stop1()
	phase("consumer", 2)
	stop2()
	stop4 := a.join(true)
	phase("consumer", 2)
	stop5 := a.join(false)
	phase("consumer", 3)
	stop3()
	stop4()
	phase("classic", 1)
	stop5()

	offsets, err := adm.FetchOffsets(testcluster.Context(t), "g")
	if err != nil {
		t.Fatal(err)
	}
	committed := int64(0)
	offsets.Each(func(o kadm.OffsetResponse) { committed += o.At })
	if committed != int64(written) {
		t.Errorf("%d records were written, offsets of %d are committed", written, committed)
	}
	for value, n := range a.read {
		if n > 2 {
			t.Errorf("record %s was read %d times", value, n)
		}
	}
}

// Members go on when their coordinator's broker stops, and when it is back.
func TestConsumersOutliveTheirCoordinator(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	b, stop := testcluster.StartBroker(t, dir, quickGroups(t))
	port := b.Addr().(*net.TCPAddr).Port
	adm := kadm.NewClient(testcluster.Client(t, b))
	if _, err := adm.CreateTopic(testcluster.Context(t), 4, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	a := &audience{t: t, b: b, read: map[string]int{}, restarts: true}
	stop1, stop2 := a.join(true), a.join(true)
	defer stop1()
	defer stop2()
	describe := func() kadm.DescribedConsumerGroup {
		d, err := adm.DescribeConsumerGroups(testcluster.Context(t), "g")
		if err != nil {
			t.Fatal(err)
		}
		return d["g"]
	}
	eventually.True(t, "two members", func() bool { d := describe(); return d.State == "Stable" && len(d.Members) == 2 })
	before := describe()
	stop()
	testcluster.StartBroker(t, dir, quickGroups(t), func(o *broker.Options) {
		o.Listeners = []config.Listener{{Name: "PLAINTEXT", Host: "127.0.0.1", Port: port}}
	})
	eventually.True(t, "the same members", func() bool { d := describe(); return d.State == "Stable" && len(d.Members) == 2 })
	if after := describe(); after.Epoch != before.Epoch {
		t.Errorf("the group rebalanced: epoch %d, then %d", before.Epoch, after.Epoch)
	}
	testcluster.ProduceN(t, testcluster.Client(t, b), "t", 0, 100)
	eventually.True(t, "every record is read", func() bool { return a.count() == 100 })
}

// A group's own settings are told to its members, within what the broker allows.
func TestSettingsOfAGroup(t *testing.T) {
	b, _ := testcluster.StartBroker(t, t.TempDir())
	c := testcluster.Client(t, b)
	alter := func(name, value string) int16 {
		r := kmsg.NewIncrementalAlterConfigsRequestResource()
		r.ResourceType, r.ResourceName = kmsg.ConfigResourceTypeGroupConfig, "g"
		rc := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
		rc.Name, rc.Value = name, &value
		r.Configs = append(r.Configs, rc)
		req := kmsg.NewPtrIncrementalAlterConfigsRequest()
		req.Resources = append(req.Resources, r)
		return testcluster.Ask(t, c, req).Resources[0].ErrorCode
	}
	for _, x := range []struct {
		name, value string
		want        int16
	}{
		{"consumer.heartbeat.interval.ms", "7000", 0},
		{"consumer.heartbeat.interval.ms", "100", errcode.InvalidConfig},
		{"consumer.session.timeout.ms", "70000", errcode.InvalidConfig},
		{"share.session.timeout.ms", "70000", errcode.InvalidConfig},
		{"streams.session.timeout.ms", "45000", 0},
		{"streams.session.timeout.ms", "70000", errcode.InvalidConfig},
		{"streams.num.standby.replicas", "1", 0},
		{"streams.num.standby.replicas", "3", errcode.InvalidConfig},
		{"streams.session.timeout", "45000", errcode.InvalidConfig},
	} {
		if code := alter(x.name, x.value); code != x.want {
			t.Errorf("%s=%s: error %d, want %d", x.name, x.value, code, x.want)
		}
	}
	join := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	join.Version, join.Group, join.MemberID, join.RebalanceTimeoutMillis = 1, "g", "m", 1000
	join.SubscribedTopicNames, join.Topics = []string{"t"}, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	eventually.True(t, "the coordinator", func() bool {
		resp, err := join.RequestWith(testcluster.Context(t), c)
		return err == nil && resp.ErrorCode == 0 && resp.HeartbeatIntervalMillis == 7000
	})
}
