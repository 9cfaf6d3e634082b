package bench

import (
	"context"
	"encoding/xml"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/internal/testkit/must"
)

// withRates returns a comparison in which the first cluster has these rates, and the second one always 100.
func withRates(rates ...float64) *Comparison {
	c := &Comparison{Sides: [2]Side{{Address: "<a>"}, {Address: "b"}}}
	for i := range Rounds {
		c.Sides[0].add(&Report{PerSecond: rates[i%len(rates)], Latency: &Latency{P50: 500}, Promise: "flushed"})
		c.Sides[1].add(&Report{PerSecond: 100, Latency: &Latency{P50: 500}, Promise: "cached"})
	}
	c.conclude()
	return c
}

func TestAComparisonDecidesOnlyBeyondNoiseAndMargin(t *testing.T) {
	for _, c := range []struct {
		rates         []float64
		verdict, says string
	}{
		{[]float64{100}, undecided, "Rate: undecided"},
		{[]float64{104}, undecided, "Rate: undecided"},
		{[]float64{150, 150, 150, 150, 95}, undecided, "0.95 to 1.50"},
		{[]float64{500, 20}, undecided, "The slices of <a> range from 20 to 500 records/s."},
		{[]float64{200, 200, 200, 200, 200, 200, 200, 200, 200, 50}, firstWins, "<a> takes 2.00 times as many records"},
		{[]float64{20, 25}, secondWins, "b takes 4.44 times as many records (4.00 to 5.00)"},
	} {
		result := withRates(c.rates...)
		var text strings.Builder
		must.OK(t, result.WriteText(&text))
		if result.Verdict != c.verdict || !strings.Contains(text.String(), c.says) || !strings.Contains(text.String(), "The promises differ") {
			t.Errorf("%v: %s, with\n%s", c.rates, result.Verdict, &text)
		}
		must.OK(t, xml.Unmarshal([]byte(result.Picture()), new(any)))
	}
}

func TestAComparisonThatEndsEarlyLeavesNoTopic(t *testing.T) {
	for name, want := range map[string]error{"interrupted": context.Canceled, "refused": kerr.PolicyViolation} {
		ctx, cancel := context.WithCancel(t.Context())
		a, b := broker(t), broker(t)
		b.ControlKey(int16(kmsg.CreateTopics), func(r kmsg.Request) (kmsg.Response, error, bool) {
			if name == "interrupted" {
				cancel()
				return nil, nil, false
			}
			resp := r.ResponseKind().(*kmsg.CreateTopicsResponse)
			resp.Topics = []kmsg.CreateTopicsResponseTopic{{Topic: r.(*kmsg.CreateTopicsRequest).Topics[0].Topic, ErrorCode: kerr.PolicyViolation.Code}}
			return resp, nil, true
		})
		o := options(a)
		o.Verify, o.Duration = false, time.Minute
		if _, err := Compare(ctx, o, [2]Cluster{{Endpoint: o.Endpoint}, {Endpoint: options(b).Endpoint}}, false); !errors.Is(err, want) {
			t.Errorf("%s: %v", name, err)
		}
		cancel()
		for _, c := range []*kfake.Cluster{a, b} {
			client := must.Get(kgo.NewClient(kgo.SeedBrokers(c.ListenAddrs()...)))
			if left := must.Get(kadm.NewClient(client).ListTopics(t.Context())); len(left) > 0 {
				t.Errorf("%s: the topics %v are left", name, left.Names())
			}
			client.Close()
		}
	}
}

func TestAFlushReachesEveryPartitionAndRestoresThePromise(t *testing.T) {
	c := broker(t)
	o := options(c)
	topics := newScratchTopics(&o, false, false)
	must.Get(topics.renew(t.Context()))
	var mu sync.Mutex
	var steps []string
	note := func(r kmsg.Request) (kmsg.Response, error, bool) {
		mu.Lock()
		defer mu.Unlock()
		switch r := r.(type) {
		case *kmsg.IncrementalAlterConfigsRequest:
			change := r.Resources[0].Configs[0]
			steps = append(steps, change.Op.String()+" "+change.Name)
		case *kmsg.ProduceRequest:
			steps = append(steps, slices.Repeat([]string{"record"}, len(r.Topics[0].Partitions))...)
		}
		return nil, nil, false
	}
	c.Control(note)
	must.OK(t, topics.flush(t.Context()))
	mu.Lock()
	defer mu.Unlock()
	if got := strings.Join(steps, ", "); got != "SET flush.messages, record, record, record, DELETE flush.messages" {
		t.Error(got)
	}
}

func TestASavedSampleIsReadWholeOrRefused(t *testing.T) {
	o := options(broker(t))
	o.Raw, o.Verify, o.BatchRecords, o.Compression, o.Rate = true, false, 10, "lz4", 1000
	must.Get(Run(t.Context(), o))
	o.Replay = o.Topic
	s, file := must.Get(ReadSample(t.Context(), o)), filepath.Join(t.TempDir(), "sample")
	must.OK(t, s.Save(file))
	if again := must.Get(LoadSample(file)); s.Partitions != 3 || !reflect.DeepEqual(again.batches, s.batches) {
		t.Errorf("%s of %d partitions were saved, and %s read", s, s.Partitions, again)
	}
	if err := s.Save(file); !errors.Is(err, os.ErrExist) || must.Get(os.Stat(file)).Mode().Perm() != 0o600 {
		t.Errorf("the file must be private, and must not be overwritten: %v", err)
	}
	whole := string(must.Get(os.ReadFile(file)))
	for _, content := range []string{"", whole[:len(whole)-1], whole[:70] + "changed" + whole[77:], strings.Repeat("some text\n", 20)} {
		must.OK(t, os.WriteFile(file, []byte(content), 0o600))
		if _, err := LoadSample(file); err == nil || !strings.Contains(err.Error(), "not a file of --save-sample") {
			t.Errorf("%d bytes of %d: %v", len(content), len(whole), err)
		}
	}
}
