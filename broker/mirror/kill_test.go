package mirror

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/broker/protocol/mirrorapi"
	"millrace/internal/testkit/process"
	"millrace/internal/testkit/testseed"
)

// binary returns MILLRACE_BIN, or builds the broker.
func binary(t *testing.T) string {
	if bin := os.Getenv("MILLRACE_BIN"); bin != "" {
		return bin
	}
	bin := filepath.Join(t.TempDir(), "millrace")
	if out, err := exec.Command("go", "build", "-tags=uring", "-ldflags=-checklinkname=0", "-o", bin, "millrace/tools/millrace").CombinedOutput(); err != nil {
		t.Fatalf("build: %v\n%s", err, out)
	}
	return bin
}

// startNodes runs a standalone broker or a cluster until the test ends, and returns the addresses for clients.
func startNodes(t *testing.T, bin string, n int) (nodes []*process.Process, seeds []string) {
	addrs, err := process.FreeAddresses(3 * n)
	if err != nil {
		t.Fatal(err)
	}
	for i := range n {
		dir := t.TempDir()
		p := &process.Process{
			Binary: bin, ID: i + 1, Dir: dir, Kafka: addrs[i], Admin: addrs[n+i], LogFile: filepath.Join(dir, "log"), InSync: true,
			Args: []string{"--wal-bytes", "268435456", "--ring-bytes", "33554432"},
		}
		if n > 1 {
			p.Mode = process.BootstrapArgs(i+1, addrs[2*n:])
		}
		if err := p.Launch(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			if _ = p.Kill(); t.Failed() { // it may have ended already
				t.Log(p.LogTail())
			}
		})
		nodes = append(nodes, p)
	}
	for _, p := range nodes {
		if err := p.AwaitReady(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	return nodes, addrs[:n]
}

func mirrorClient(t *testing.T, seeds []string, opts ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(append(opts, kgo.SeedBrokers(seeds...), kgo.MetadataMinAge(50*time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond }))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// TestMirrorSwitchSurvivesKills switches one topic after the other under forwarded writes, and kills a broker on either side during
// each switch. Every record must be acknowledged and read once, with its number for an offset.
func TestMirrorSwitchSurvivesKills(t *testing.T) {
	if testing.Short() {
		t.Skip("runs real brokers for many seconds")
	}
	bin := binary(t)
	for _, n := range []int{1, 3} {
		t.Run(fmt.Sprint(n, " nodes"), func(t *testing.T) {
			t.Parallel()
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
			defer cancel()
			source, from := startNodes(t, bin, 1)
			nodes, seeds := startNodes(t, bin, n)
			victims := append(nodes, source[0])
			create := kmsg.NewPtrCreateTopicsRequest()
			for i := range 4 {
				create.Topics = append(create.Topics, kmsg.CreateTopicsRequestTopic{Topic: fmt.Sprint("t", i), NumPartitions: 1, ReplicationFactor: 1})
			}
			if _, err := create.RequestWith(ctx, mirrorClient(t, from)); err != nil {
				t.Fatal(err)
			}
			admin := mirrorClient(t, seeds, kgo.RequestTimeoutOverhead(mirrorapi.Timeout))
			if _, err := mirrorapi.Call(ctx, admin, mirrorapi.Request{Mirror: "old", Start: &mirrorapi.Start{From: from, Forward: new(true)}}); err != nil {
				t.Fatal(err)
			}
			rng := testseed.Rand(t)
			for i, topic := range create.Topics {
				delay := time.Duration(rng.Int64N(int64(30 * time.Millisecond))) // a switch takes about as long
				stop := writeNumbered(ctx, t, mirrorClient(t, seeds, kgo.MaxBufferedRecords(50), kgo.ProducerLinger(0)), topic.Topic)
				switchWhileKilling(ctx, t, admin, topic.Topic, victims[i%len(victims)], delay)
				readNumbered(ctx, t, mirrorClient(t, seeds, kgo.ConsumeTopics(topic.Topic)), stop())
			}
		})
	}
}

func switchWhileKilling(ctx context.Context, t *testing.T, admin *kgo.Client, topic string, victim *process.Process, delay time.Duration) {
	promote := func(dryRun bool) error {
		_, err := mirrorapi.Call(ctx, admin, mirrorapi.Request{Mirror: "old", Promote: &mirrorapi.Promote{Topics: []string{topic}, DryRun: dryRun}})
		return err
	}
	persist := func(dryRun bool) {
		for tries := 0; ; tries++ {
			err := promote(dryRun)
			if err == nil {
				return
			}
			if t.Log(err); tries == 5 {
				t.FailNow()
			}
		}
	}
	persist(true)
	outcome := make(chan error, 1)
	go func() { outcome <- promote(false) }()
	<-time.After(delay)
	if err := victim.Kill(); err != nil {
		t.Fatal(err)
	}
	if err := victim.Start(ctx); err != nil {
		t.Fatal(err)
	}
	t.Logf("%s, with a kill after %v: %v", topic, delay, <-outcome)
	persist(false)
}

// writeNumbered writes until stop is called, and some records more. stop returns their number.
func writeNumbered(ctx context.Context, t *testing.T, c *kgo.Client, topic string) (stop func() int64) {
	var stopping atomic.Bool
	sent := make(chan int64, 1)
	go func() {
		var i int64
		for more, pace := 100, time.Tick(2*time.Millisecond); more > 0 && ctx.Err() == nil; i++ {
			want := i
			c.Produce(ctx, &kgo.Record{Topic: topic, Value: strconv.AppendInt(nil, i, 10)}, func(r *kgo.Record, err error) {
				if ctx.Err() == nil && (err != nil || r.Offset != want) {
					stopping.Store(true)
					t.Errorf("record %d of %s: offset %d, %v", want, topic, r.Offset, err)
				}
			})
			if <-pace; stopping.Load() {
				more--
			}
		}
		sent <- i
	}()
	return func() int64 {
		stopping.Store(true)
		n := <-sent
		if err := c.Flush(ctx); err != nil {
			t.Fatal(err)
		}
		return n
	}
}

func readNumbered(ctx context.Context, t *testing.T, c *kgo.Client, n int64) {
	defer c.Close()
	for i := int64(0); i < n; {
		fetches := c.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			t.Fatalf("after %d of %d records: %v", i, n, err)
		}
		for _, r := range fetches.Records() {
			if r.Offset != i || string(r.Value) != strconv.FormatInt(i, 10) {
				t.Fatalf("record %d of %s: %q at offset %d", i, r.Topic, r.Value, r.Offset)
			}
			i++
		}
	}
}
