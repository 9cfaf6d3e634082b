package e2e

import (
	"strings"
	"testing"

	"millrace/broker/protocol/errcode"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"google.golang.org/protobuf/encoding/protowire"
)

// Clients hear of telemetry as soon as an operator subscribes to metrics, and not before; what they push is among the broker's metrics.
func TestClientsPushTheMetricsThatAreSubscribedTo(t *testing.T) {
	t.Parallel()
	b, _ := testcluster.StartBroker(t, t.TempDir())
	cl := testcluster.Client(t, b, kgo.ClientID("test-1"))
	advertised := func() bool {
		resp, err := kmsg.NewPtrApiVersionsRequest().RequestWith(t.Context(), cl)
		if err != nil {
			t.Fatal(err)
		}
		for _, k := range resp.ApiKeys {
			if k.ApiKey == int16(kmsg.PushTelemetry) {
				return true
			}
		}
		return false
	}
	if advertised() {
		t.Error("PushTelemetry is advertised without a subscription")
	}
	subscribe(t, cl, "a \"name\"", map[string]string{"metrics": "*", "interval.ms": "100", "match": "client_id=test-.*"}, errcode.None)
	if !advertised() {
		t.Fatal("PushTelemetry is not advertised")
	}
	cl = testcluster.Client(t, b, kgo.ClientID("test-1")) // which learns of it
	wanted, err := kmsg.NewPtrGetTelemetrySubscriptionsRequest().RequestWith(t.Context(), cl)
	if err != nil || wanted.ErrorCode != errcode.None || len(wanted.RequestedMetrics) == 0 || wanted.PushIntervalMillis != 100 || wanted.TelemetryMaxBytes != 1<<20 {
		t.Fatalf("%+v, %v", wanted, err)
	}
	field := func(n protowire.Number, parts ...[]byte) []byte {
		var all []byte
		for _, p := range parts {
			all = append(all, p...)
		}
		return protowire.AppendBytes(protowire.AppendTag(nil, n, protowire.BytesType), all)
	}
	value := protowire.AppendFixed64(protowire.AppendTag(nil, 6, protowire.Fixed64Type), 7)
	push := kmsg.NewPtrPushTelemetryRequest()
	push.ClientInstanceID, push.SubscriptionID = wanted.ClientInstanceID, wanted.SubscriptionID
	push.Metrics = field(1, field(2, field(2, field(1, []byte("lag")), field(5, field(1, value)))))
	resp, err := push.RequestWith(t.Context(), cl)
	if err != nil || resp.ErrorCode != errcode.None {
		t.Fatalf("%+v, %v", resp, err)
	}
	var text strings.Builder
	b.WriteClientMetrics(&text, true)
	if want := `millrace_client_metric{subscription="a \"name\"",metric="lag",of="max"} 7`; !strings.Contains(text.String(), want) {
		t.Errorf("no %s in\n%s", want, text.String())
	}
	if public := publicMetrics(b); strings.Contains(public, "subscription=") || !strings.Contains(public, "millrace_client_telemetry_instances") {
		t.Errorf("the public metrics must count the clients and have nothing that they pushed:\n%s", public)
	}
}

func subscribe(t *testing.T, cl *kgo.Client, name string, settings map[string]string, want int16) {
	t.Helper()
	testcluster.AlterResource(t, cl, kmsg.ConfigResourceTypeClientMetrics, name, settings, want)
}

func TestSubscriptionsToClientMetricsAreSettings(t *testing.T) {
	t.Parallel()
	b, _ := testcluster.StartBroker(t, t.TempDir())
	cl := testcluster.Client(t, b)
	subscribe(t, cl, "", map[string]string{"metrics": "*"}, errcode.InvalidRequest)
	subscribe(t, cl, "s", map[string]string{"metric": "*"}, errcode.InvalidRequest)
	subscribe(t, cl, "s", map[string]string{"interval.ms": "99"}, errcode.InvalidConfig)
	subscribe(t, cl, "s", map[string]string{"match": "client_id=("}, errcode.InvalidConfig)
	subscribe(t, cl, "s", map[string]string{"match": "color=blue"}, errcode.InvalidConfig)
	subscribe(t, cl, "s", map[string]string{"metrics": "a.,b."}, errcode.None)

	list, err := kmsg.NewPtrListConfigResourcesRequest().RequestWith(t.Context(), cl)
	if err != nil {
		t.Fatal(err)
	}
	found := false
	for _, r := range list.ConfigResources {
		found = found || r.Name == "s" && r.Type == int8(kmsg.ConfigResourceTypeClientMetrics)
	}
	if !found {
		t.Errorf("the subscription is not listed: %+v", list.ConfigResources)
	}
	req := kmsg.NewPtrDescribeConfigsRequest()
	r := kmsg.NewDescribeConfigsRequestResource()
	r.ResourceType, r.ResourceName = kmsg.ConfigResourceTypeClientMetrics, "s"
	req.Resources = append(req.Resources, r)
	resp, err := req.RequestWith(t.Context(), cl)
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]string{}
	for _, c := range resp.Resources[0].Configs {
		got[c.Name] = *c.Value
	}
	if len(got) != 3 || got["metrics"] != "a.,b." || got["interval.ms"] != "300000" || got["match"] != "" {
		t.Errorf("%v", got)
	}
}
