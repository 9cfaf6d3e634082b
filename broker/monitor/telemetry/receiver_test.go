package telemetry

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"millrace/broker/protocol/errcode"
	"millrace/engine/batch"

	"google.golang.org/protobuf/encoding/protowire"
)

// world is a Receiver with a clock that the test sets.
type world struct {
	*Receiver
	t   *testing.T
	now time.Time
}

func newWorld(t *testing.T, subscriptions ...Subscription) *world {
	w := &world{t: t, now: time.Unix(1000, 0)}
	w.Receiver = NewReceiver(Options{Now: func() time.Time { return w.now }, MaxBytes: 10_000})
	w.Subscribe(subscriptions)
	return w
}

func everything(name string) Subscription {
	return Subscription{Name: name, Metrics: []string{"*"}, Interval: time.Minute}
}

func instance(n byte) Client {
	return Client{Instance: [16]byte{n}, ID: "billing", SoftwareName: "test"}
}

// ask gets the subscription of a client.
func (w *world) ask(c Client) Wanted {
	w.t.Helper()
	wanted, code := w.Subscriptions(c)
	if code != errcode.None {
		w.t.Fatalf("error code %d", code)
	}
	return wanted
}

func (w *world) push(want int16, c Client, id int32, change func(*Pushed), metrics ...[]byte) {
	w.t.Helper()
	p := Pushed{SubscriptionID: id, Metrics: push(metrics...)}
	if change != nil {
		change(&p)
	}
	if code := w.Push(c, p); code != want {
		w.t.Errorf("error code %d, want %d", code, want)
	}
}

func (w *world) text() string {
	var b strings.Builder
	w.WriteTo(&b, func(_, _ string) {})
	w.WriteSeries(&b, func(_, _ string) {}, func(s string) string { return s })
	return b.String()
}

func (w *world) wantLine(line string) {
	w.t.Helper()
	if text := w.text(); !strings.Contains(text, line+"\n") {
		w.t.Errorf("no line %s in\n%s", line, text)
	}
}

// Messages of OpenTelemetry, field by field.

func message(n protowire.Number, parts ...[]byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(nil, n, protowire.BytesType), slices.Concat(parts...))
}

func number(n protowire.Number, v uint64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(nil, n, protowire.VarintType), v)
}

func fixed(n protowire.Number, v uint64) []byte {
	return protowire.AppendFixed64(protowire.AppendTag(nil, n, protowire.Fixed64Type), v)
}

func push(metrics ...[]byte) []byte { return message(1, message(2, metrics...)) }

func gauge(name string, v float64) []byte {
	return message(2, message(1, []byte(name)), message(5, message(1, fixed(3, 77), fixed(4, math.Float64bits(v)))))
}

func counter(name string, temporality uint64, v int64) []byte {
	return message(2, message(1, []byte(name)), message(7, message(1, fixed(6, uint64(v))), number(2, temporality), number(3, 1)))
}

func histogram(name string, count uint64, sum float64) []byte {
	return message(2, message(1, []byte(name)), message(9, message(1, fixed(4, count), fixed(5, math.Float64bits(sum))), number(2, 1)))
}

func TestMetricsOfAllClientsAreAddedUp(t *testing.T) {
	w := newWorld(t, everything("all"))
	for n := range byte(3) {
		c := instance(n + 1)
		w.push(errcode.None, c, w.ask(c).SubscriptionID, nil, counter("sent", 1, int64(n)+10), gauge("lag", float64(n)), histogram("latency", 2, 0.5))
	}
	w.wantLine(`millrace_client_metric_total{subscription="all",metric="sent"} 33`)
	w.wantLine(`millrace_client_metric_total{subscription="all",metric="latency.count"} 6`)
	w.wantLine(`millrace_client_metric_total{subscription="all",metric="latency.sum"} 1.5`)
	w.wantLine(`millrace_client_metric{subscription="all",metric="lag",of="mean"} 1`)
	w.wantLine(`millrace_client_metric{subscription="all",metric="lag",of="max"} 2`)
	w.wantLine(`millrace_client_telemetry_instances 3`)

	// The next interval: what it has so far is not shown before it is over.
	w.now = w.now.Add(time.Minute)
	w.push(errcode.None, instance(1), w.ask(instance(1)).SubscriptionID, nil, gauge("lag", 100))
	w.wantLine(`millrace_client_metric{subscription="all",metric="lag",of="max"} 2`)
}

func TestSubscriptionsChooseClientsAndMetrics(t *testing.T) {
	producers := Subscription{
		Name: "producers", Metrics: []string{"org.producer."}, Interval: time.Second,
		Match: map[Property]Pattern{ClientID: regexp.MustCompile(`\Abill.*\z`), SourceAddress: regexp.MustCompile(`\A10\..*\z`)},
	}
	w := newWorld(t, producers, Subscription{Name: "slow", Metrics: []string{"org.consumer."}, Interval: time.Hour})
	near, far := instance(1), instance(2)
	near.Address, far.Address = "10.1.2.3", "192.168.1.1"
	got := w.ask(near)
	if want := []string{"org.consumer.", "org.producer."}; !slices.Equal(got.Metrics, want) || got.Interval != time.Second {
		t.Errorf("%+v", got)
	}
	if got := w.ask(far); !slices.Equal(got.Metrics, []string{"org.consumer."}) || got.Interval != intervalDefault {
		t.Errorf("%+v", got)
	}
	w.push(errcode.None, near, got.SubscriptionID, nil, counter("org.producer.sent", 1, 1), counter("org.consumer.read", 1, 2), counter("other", 1, 3))
	w.wantLine(`millrace_client_metric_total{subscription="producers",metric="org.producer.sent"} 1`)
	w.wantLine(`millrace_client_metric_total{subscription="slow",metric="org.consumer.read"} 2`)
	if text := w.text(); strings.Count(text, "millrace_client_metric_total{") != 2 {
		t.Errorf("more than was asked for:\n%s", text)
	}
}

func TestAnInstanceIDMatchesInKafkasFormAndInHexadecimal(t *testing.T) {
	c := Client{Instance: [16]byte{0xfb, 0xff, 0xbf, 15: 1}}
	for id, matches := range map[string]bool{
		"-_-_AAAAAAAAAAAAAAAAAQ":           true,
		"fbffbf00000000000000000000000001": true,
		"-_-_AAAAAAAAAAAAAAAAAg":           false,
	} {
		s := everything("one")
		s.Match = map[Property]Pattern{InstanceID: regexp.MustCompile(`\A` + id + `\z`)}
		if got := newWorld(t, s).ask(c); len(got.Metrics) > 0 != matches {
			t.Errorf("client_instance_id=%s: the client is asked for %q", id, got.Metrics)
		}
	}
}

func TestClientsKeepToTheInterval(t *testing.T) {
	w := newWorld(t, everything("all"))
	c := instance(0)
	wanted := w.ask(c)
	if wanted.Instance == [16]byte{} {
		t.Fatal("no instance id")
	}
	c.Instance = wanted.Instance
	if _, code := w.Subscriptions(c); code != errcode.ThrottlingQuotaExceeded {
		t.Errorf("asked again at once: error code %d", code)
	}
	w.push(errcode.None, c, wanted.SubscriptionID, nil, gauge("a", 1)) // the first may come early
	w.now = w.now.Add(time.Second)
	w.push(errcode.ThrottlingQuotaExceeded, c, wanted.SubscriptionID, nil, gauge("a", 1))
	w.push(errcode.None, c, wanted.SubscriptionID, func(p *Pushed) { p.Ending = true }, gauge("a", 1))
	w.now = w.now.Add(time.Hour)
	w.push(errcode.InvalidRequest, c, wanted.SubscriptionID, nil, gauge("a", 1)) // after its last one
}

func TestAChangedSubscriptionIsAskedForAtOnce(t *testing.T) {
	w := newWorld(t, everything("all"))
	c := instance(1)
	old := w.ask(c)
	w.Subscribe([]Subscription{{Name: "new", Metrics: []string{"a"}, Interval: time.Minute}})
	w.push(errcode.UnknownSubscriptionID, c, old.SubscriptionID, nil, gauge("a", 1))
	w.push(errcode.None, c, w.ask(c).SubscriptionID, nil, gauge("a", 1))

	other := newWorld(t, Subscription{Name: "new", Metrics: []string{"a"}, Interval: time.Minute})
	other.push(errcode.None, c, func() int32 { w.now = w.now.Add(time.Hour); return w.ask(c).SubscriptionID }(), nil, gauge("a", 1)) // another broker
}

func TestBadPushes(t *testing.T) {
	w := newWorld(t, everything("all"))
	c := instance(1)
	id := w.ask(c).SubscriptionID
	w.push(errcode.InvalidRequest, Client{}, id, nil)
	w.push(errcode.TelemetryTooLarge, c, id, func(p *Pushed) { p.Metrics = make([]byte, 10_001) })
	w.push(errcode.UnsupportedCompressionType, c, id, func(p *Pushed) { p.Codec = 5 })
	w.push(errcode.None, c, id, func(p *Pushed) { p.Metrics = nil })
	for _, bad := range [][]byte{[]byte("hello"), push(gauge("a", 1))[:20], message(1, number(2, 7)), {0x0b, 0x0c}} {
		w.now = w.now.Add(time.Minute)
		w.push(errcode.InvalidRecord, c, id, func(p *Pushed) { p.Metrics = bad })
	}
	w.now = w.now.Add(time.Minute)
	w.push(errcode.InvalidRecord, c, id, func(p *Pushed) { p.Codec = int8(batch.Zstd) })
}

// What clients name and claim makes no more series than the bound, and no false sums.
func TestWhatClientsNameIsBounded(t *testing.T) {
	w := newWorld(t, everything("all"))
	for n := range byte(4) {
		c := instance(n + 1)
		var metrics [][]byte
		for i := range 200 {
			metrics = append(metrics, gauge(fmt.Sprintf("m.%d.%d", n, i), 1))
		}
		w.push(errcode.None, c, w.ask(c).SubscriptionID, nil, metrics...)
	}
	if n := strings.Count(w.text(), `of="max"`); n != seriesMax {
		t.Errorf("%d series, want %d", n, seriesMax)
	}
	w.wantLine("millrace_client_telemetry_dropped_total 300")

	odd := newWorld(t, everything("all"))
	c := instance(1)
	odd.push(errcode.None, c, odd.ask(c).SubscriptionID, nil,
		counter("since the start", 1, 1), counter("cumulative", 2, 1), counter("negative", 1, -1), gauge(`a"} 1`, 1), gauge("nan", math.NaN()), gauge(strings.Repeat("x", 201), 1))
	if text := odd.text(); strings.Contains(text, "subscription=") {
		t.Errorf("taken:\n%s", text)
	}
}

func TestSilentClientsAreForgotten(t *testing.T) {
	w := newWorld(t, everything("all"))
	for n := range byte(10) {
		w.ask(instance(n + 1))
	}
	w.now = w.now.Add(3*time.Minute - 1)
	w.ask(instance(11))
	w.wantLine("millrace_client_telemetry_instances 11")
	w.now = w.now.Add(1)
	w.ask(instance(12))
	w.wantLine("millrace_client_telemetry_instances 2")
}

// Whatever a push holds, reading it ends and gives no more than pointsMax values.
func FuzzRead(f *testing.F) {
	f.Add(push(gauge("a", 1), counter("b", 1, 2), histogram("c", 3, 4)))
	f.Add([]byte{0x0a, 0xff, 0xff, 0xff, 0xff, 0x0f})
	f.Fuzz(func(t *testing.T, b []byte) {
		points, err := read(int8(batch.None), b)
		if len(points) > pointsMax {
			t.Fatalf("%d points of %d bytes (%v)", len(points), len(b), err)
		}
		for _, p := range points {
			if !isMetricName(strings.TrimSuffix(strings.TrimSuffix(p.metric, ".count"), ".sum")) || math.IsNaN(p.value) {
				t.Fatalf("%+v", p)
			}
		}
	})
}
