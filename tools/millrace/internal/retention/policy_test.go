package retention

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/broker/config"
	"millrace/internal/testkit/must"
)

// The tests with a broker are those of the command.

func TestEffectsOnATieredTopic(t *testing.T) {
	at := func(offset int64) kadm.ListedOffsets { return kadm.ListedOffsets{"t": {0: {Offset: offset}}} }
	l := logs{starts: at(10), localStarts: at(80), ends: at(110), sizes: map[string]map[int32]int64{"t": {0: 5}}, firstSince: map[int64]kadm.ListedOffsets{1000: at(30)}}
	conf := must.Get(config.New(nil))
	for change, want := range map[string]string{
		"local.retention.ms=60000":    "the brokers will drop their copies of records older than 1m in t",
		"local.retention.bytes=2048":  "the brokers will drop their copies of records beyond 2",
		"retention.ms=1000":           "retention will delete records older than 1s: up to 20 of the 100 records of t",
		"retention.bytes=2048":        "its size is not known, so perhaps 100 of the 100 records of t",
		"remote.storage.enable=false": "70 of its 100 records are only there",
	} {
		own := map[string]string{config.RemoteStorageEnable: "true"}
		s := step{topic: "t", before: conf.Topic(own)}
		name, value, _ := strings.Cut(change, "=")
		own[name] = value
		s.after = conf.Topic(own)
		if got := l.effects(&s); s.harmless() || len(got) != 1 || !strings.Contains(got[0].Text, want) {
			t.Errorf("%s: %+v", change, got)
		}
	}
}

func TestOneBrokersOwnDefaultDoesNotHideAChangeForAll(t *testing.T) {
	described := []kmsg.DescribeConfigsResponseResource{{ResourceName: "t", Configs: []kmsg.DescribeConfigsResponseResourceConfig{{
		Name: config.RetentionMs, ConfigSynonyms: []kmsg.DescribeConfigsResponseResourceConfigConfigSynonym{
			{Name: "log.retention.ms", Value: new("-1"), Source: kmsg.ConfigSourceDynamicBrokerConfig},
		},
	}}}}
	c := Change{Level: kmsg.ConfigSourceDynamicDefaultBrokerConfig, Values: map[string]*string{"log.retention.hours": new("1")}}
	for brokers, want := range map[int]int64{1: -1, 3: 3_600_000} {
		if got := must.Get(c.steps(described, brokers))[0].total().millis; got != want {
			t.Errorf("with %d brokers the retention falls to %d", brokers, got)
		}
	}
}

func TestMillis(t *testing.T) {
	for n, want := range map[int64]string{0: "0ms", 999: "999ms", 3600: "3.6s", 10_000: "10s", 604_800: "10.08m", 3_600_000: "1h", 864_000_000: "10d"} {
		if got := Millis(n); got != want {
			t.Errorf("%d: %s", n, got)
		}
	}
}
