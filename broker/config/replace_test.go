package config

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"millrace/internal/testkit/must"
)

func settingsIn(text string) map[string]string {
	values := map[string]string{}
	for pair := range strings.FieldsSeq(text) {
		name, value, _ := strings.Cut(pair, "=")
		values[name] = value
	}
	return values
}

func TestReplacementKeepsSafeguards(t *testing.T) {
	for _, c := range []struct{ of, file, kept, removed, request string }{
		{of: "brokers", kept: "min.insync.replicas=2 millrace.transaction.version=1 millrace.balance.mode=off", removed: "log.cleaner.threads=2"},
		{of: "brokers", kept: "millrace.drained.log.dirs=/a cordoned.log.dirs=/b millrace.maintenance.until.ms=5"},
		{of: "brokers", kept: "log.retention.ms=-1 log.cleanup.policy=compact delete.topic.enable=false max.connections.per.ip=9"},
		{of: "brokers", removed: "log.retention.hours=1 log.flush.interval.messages=100 default.replication.factor=1"},
		{of: "brokers", file: "log.write.caching=true", kept: "log.write.caching=false"},
		{of: "brokers", file: "delete.topic.enable=false", removed: "delete.topic.enable=true"},
		{of: "brokers", removed: "min.insync.replicas=2 log.retention.ms=-1", request: "min.insync.replicas=1 log.retention.hours=1"},
		{of: "topic", file: "min.insync.replicas=2", kept: "min.insync.replicas=3", removed: "cleanup.policy=compact", request: "retention.ms=5"},
		{of: "topic", file: "min.insync.replicas=2", removed: "min.insync.replicas=2 unclean.leader.election.enable=true flush.messages=9"},
		{of: "topic", file: "unclean.leader.election.enable=true log.write.caching=true", kept: "unclean.leader.election.enable=false write.caching=false"},
		{of: "topic", file: "log.write.caching=true", kept: "flush.messages=1"},
		{of: "topic", removed: "flush.messages=1"},
		{of: "internal topic", kept: "cleanup.policy=compact", removed: "segment.ms=5"},
	} {
		b, stored := must.Get(New(settingsIn(c.file))), settingsIn(c.kept+" "+c.removed)
		r := b.BrokerRemainder(stored, nil)
		if c.of != "brokers" {
			r = b.TopicRemainder(stored, c.of == "internal topic")
		}
		change := Change{Set: settingsIn(c.request)}
		if r.AddTo(&change); !maps.Equal(change.Set, settingsIn(c.kept+" "+c.request)) {
			t.Errorf("%+v: the result is %v", c, change.Set)
		}
	}
}

func TestReplacementFailsIfASafeguardHasChangedMeanwhile(t *testing.T) {
	c := Change{Set: map[string]string{}}
	must.Get(New(nil)).BrokerRemainder(settingsIn("min.insync.replicas=2"), nil).AddTo(&c)
	if c.Expect[MinInsyncReplicas] != "2" || !slices.Contains(c.ExpectAbsent, "delete.topic.enable") {
		t.Errorf("the change is %+v", c)
	}
	for _, name := range c.ExpectAbsent {
		if s := brokerByName[name]; s == nil || s.Update != ClusterWide {
			t.Errorf("%s is not a dynamic broker setting", name)
		}
	}
}
