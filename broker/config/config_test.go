package config

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"
)

func mustNew(t *testing.T, values map[string]string) *Broker {
	t.Helper()
	b, err := New(values)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestEveryDefaultIsValidAndDocumented(t *testing.T) {
	all := append([]*Setting(nil), allBroker...)
	for i := range topicSettings {
		all = append(all, &topicSettings[i])
		if i > 0 && topicSettings[i-1].Name >= topicSettings[i].Name {
			t.Errorf("%s: the table is not sorted", topicSettings[i].Name)
		}
		for _, syn := range topicSettings[i].Synonyms {
			if brokerByName[syn.Name] == nil {
				t.Errorf("%s: its synonym %s is no broker setting", topicSettings[i].Name, syn.Name)
			}
		}
		if topicSettings[i].Unset {
			t.Errorf("%s: a topic setting needs a default", topicSettings[i].Name)
		}
	}
	for _, s := range all {
		if s.Doc == "" || !strings.HasSuffix(s.Doc, ".") {
			t.Errorf("%s: documentation %q is no sentence", s.Name, s.Doc)
		}
		if s.Unset {
			continue
		}
		v, err := s.parse(s.Default)
		if err != nil {
			t.Errorf("%s: %v", s.Name, err)
		} else if v.text != s.Default {
			t.Errorf("%s: default %q is not in its canonical form %q", s.Name, s.Default, v.text)
		}
	}
	mustNew(t, nil)
}

func TestNoSettingIsBothHonouredAndNot(t *testing.T) {
	seen := map[string]bool{}
	for _, u := range unsupportedSettings {
		if seen[u.name] {
			t.Errorf("%s is in the table twice", u.name)
		}
		seen[u.name] = true
		if brokerByName[u.name] != nil {
			t.Errorf("%s is honoured too", u.name)
		}
		if u.why == "" {
			t.Errorf("%s: no reason", u.name)
		}
	}
}

func TestValuesFollowTheirTypeAndRule(t *testing.T) {
	for _, c := range []struct{ name, value, canonical, reason string }{
		{RetentionMs, " 1000 ", "1000", ""},
		{RetentionMs, "-1", "-1", ""},
		{RetentionMs, "-2", "", "Value must be at least -1"},
		{RetentionMs, "1.5", "", "Not a number of type LONG"},
		{RetentionMs, "", "", "Not a number of type LONG"},
		{RetentionMs, "9223372036854775808", "", "Not a number of type LONG"},
		{SegmentBytes, "2147483648", "", "Not a number of type INT"},
		{SegmentBytes, "13", "", "Value must be at least 16384"},
		{CleanupPolicy, "compact, delete", "compact,delete", ""},
		{CleanupPolicy, "", "", ""},
		{CleanupPolicy, "compact,compact", "", "given twice"},
		{CleanupPolicy, "shred", "", "String must be one of: compact, delete"},
		{MinCleanableDirtyRatio, "0.25", "0.25", ""},
		{MinCleanableDirtyRatio, "1.1", "", "Value must be no more than 1"},
		{MinCleanableDirtyRatio, "NaN", "", "Not a number of type DOUBLE"},
		{MessageTimestampType, "LogAppendTime", "LogAppendTime", ""},
		{MessageTimestampType, "logappendtime", "", "String must be one of"},
		{"preallocate", "TRUE", "true", ""},
		{"preallocate", "yes", "", "either true or false"},
		{CompressionType, "producer", "producer", ""},
		{CompressionType, "lz4", "lz4", ""},
		{CompressionType, "none", "", "String must be one of"},
		{"remote.storage.enable", "TRUE", "true", ""},
		{"compression.gzip.level", "-1", "-1", ""},
		{"compression.gzip.level", "0", "", "between 1 and 9"},
		{"leader.replication.throttled.replicas", "0:1,1:2", "0:1,1:2", ""},
		{"leader.replication.throttled.replicas", "*", "*", ""},
		{"leader.replication.throttled.replicas", "a:b", "", "partition:broker"},
	} {
		v, err := topicByName[c.name].parse(c.value)
		switch {
		case c.reason == "" && (err != nil || v.text != c.canonical):
			t.Errorf("%s=%q: %q, %v; want %q", c.name, c.value, v.text, err, c.canonical)
		case c.reason != "" && err == nil:
			t.Errorf("%s=%q was taken", c.name, c.value)
		case c.reason != "" && (!strings.Contains(err.Error(), c.reason) || !strings.Contains(err.Error(), c.name) || !errors.Is(err, ErrInvalid)):
			t.Errorf("%s=%q: %v; want the name and %q", c.name, c.value, err, c.reason)
		}
	}
}

// set is what comes of giving a new topic these settings.
func set(b *Broker, overrides map[string]string) error {
	var ops []Alteration
	for name, value := range overrides {
		ops = append(ops, Alteration{Name: name, Op: OpSet, Value: &value})
	}
	_, err := b.AlterTopic(nil, ops)
	return err
}

func TestTopicValidationExplainsMistakes(t *testing.T) {
	b := mustNew(t, nil)
	for _, c := range []struct {
		overrides map[string]string
		want      string
	}{
		{map[string]string{"retention.msec": "1"}, "did you mean retention.ms?"},
		{map[string]string{"cleanup-policy": "compact"}, "did you mean cleanup.policy?"},
		{map[string]string{"qqq": "1"}, "Unknown topic config name: qqq"},
		{map[string]string{MinCompactionLagMs: "10", MaxCompactionLagMs: "9"}, "min.compaction.lag.ms (10) > max.compaction.lag.ms (9)"},
	} {
		err := set(b, c.overrides)
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%v: %v; want %q", c.overrides, err, c.want)
		}
	}
	if err := set(b, map[string]string{CleanupPolicy: "compact", RetentionMs: "-1"}); err != nil {
		t.Error(err)
	}
	for _, size := range []string{"0", "10485760", "67108864", "2147483647"} {
		if err := set(b, map[string]string{MaxMessageBytes: size}); err != nil {
			t.Errorf("%s=%s: %v", MaxMessageBytes, size, err)
		}
	}
}

type dynamic struct{ own, all map[string]string }

func (d dynamic) BrokerConfig(id int32) map[string]string {
	if id == 7 {
		return d.own
	}
	return nil
}
func (d dynamic) ClusterConfig() map[string]string { return d.all }

func TestTopicTakesTheStrongestValue(t *testing.T) {
	b := mustNew(t, map[string]string{"node.id": "7", "log.retention.hours": "2"})
	if got := b.Topic(nil).RetentionMs; got != 2*hourMillis {
		t.Errorf("file: %d", got)
	}
	b.SetDynamic(dynamic{all: map[string]string{"log.retention.minutes": "3"}})
	if got := b.Topic(nil).RetentionMs; got != 3*minuteMillis {
		t.Errorf("dynamic default: %d", got)
	}
	b.SetDynamic(dynamic{
		all: map[string]string{"log.retention.minutes": "3", "log.retention.ms": "5"},
		own: map[string]string{"log.retention.ms": "4"},
	})
	if got := b.Topic(nil).RetentionMs; got != 4 {
		t.Errorf("dynamic broker: %d", got)
	}
	over := map[string]string{RetentionMs: "1"}
	if got := b.Topic(over).RetentionMs; got != 1 {
		t.Errorf("topic: %d", got)
	}
	e := b.DescribeTopic(over, []string{RetentionMs})[0]
	var chain []string
	for _, s := range e.Synonyms {
		chain = append(chain, fmt.Sprintf("%s=%s (%d)", s.Name, *s.Value, s.Source))
	}
	want := []string{ // with the protocol's number of the source
		"retention.ms=1 (1)", "log.retention.ms=4 (2)", "log.retention.ms=5 (3)",
		"log.retention.minutes=3 (3)", "log.retention.hours=2 (4)", "log.retention.hours=168 (5)",
	}
	if strings.Join(chain, "; ") != strings.Join(want, "; ") || e.Source != DynamicTopic || *e.Value != "1" {
		t.Errorf("described as %v, %v, %s", chain, e.Source, *e.Value)
	}
	b.SetDynamic(dynamic{})
	if got := b.Topic(nil).RetentionMs; got != 2*hourMillis {
		t.Errorf("removed: %d", got)
	}
}

func TestDescribedValuesAreThoseInForce(t *testing.T) {
	b := mustNew(t, map[string]string{"log.segment.bytes": "1000000"})
	got := map[string]Entry{}
	for _, e := range b.DescribeTopic(nil, nil) {
		got[e.Name] = e
		if len(e.Synonyms) == 0 {
			t.Errorf("%s has no synonyms", e.Name)
		}
	}
	if got[segmentBytesInternal].Name != "" || got[TierMissing].Name != "" || got["millrace.balance.topic.enable"].Name != "" || got[CompressedValidation].Name != "" || len(got) != len(topicSettings)-4 {
		t.Errorf("%d of %d", len(got), len(topicSettings))
	}
	if e := got[SegmentBytes]; *e.Value != "1000000" || e.Source != StaticBroker {
		t.Errorf("segment.bytes: %s, %v", *e.Value, e.Source)
	}
	if e := got[RetentionMs]; *e.Value != week || e.Source != Default {
		t.Errorf("retention.ms: %s, %v", *e.Value, e.Source)
	}
	// Kafka's tools take the rate of a throttle that is there for one that somebody has set.
	throttles := []string{"leader.replication.throttled.rate", "follower.replication.throttled.rate", "replica.alter.log.dirs.io.max.bytes.per.second"}
	if n := len(b.DescribeBroker(throttles)); n != 0 {
		t.Errorf("%d throttles that nobody has set", n)
	}
	b.SetDynamic(dynamic{all: map[string]string{throttles[0]: "1000", throttles[1]: "2000", throttles[2]: "3000"}})
	if list := b.DescribeBroker(throttles); len(list) != 3 || *list[1].Value != "1000" {
		t.Errorf("throttles: %+v", list)
	}
	brokers := b.DescribeBroker(nil)
	if len(brokers) != len(allBroker) {
		t.Errorf("%d of %d", len(brokers), len(allBroker))
	}
	if e := b.DescribeBroker([]string{"log.retention.ms"})[0]; e.Value != nil || e.Source != Default || len(e.Synonyms) != 1 {
		t.Errorf("log.retention.ms: %+v", e)
	}
	if e := b.DescribeBroker([]string{"num.network.threads"})[0]; !e.ReadOnly {
		t.Error("num.network.threads is not shown as read-only")
	}
	if n := len(b.DescribeTopic(nil, []string{})); n != 0 {
		t.Errorf("no names asked for, %d shown", n)
	}
}

func TestDynamicValuesThatCannotBeAreKeptOut(t *testing.T) {
	b := mustNew(t, nil)
	b.SetDynamic(dynamic{all: map[string]string{"listeners": "PLAINTEXT://:1", "log.segment.bytes": "no", "made.up": "1", "num.partitions": "3"}})
	if b.NumPartitions() != 3 || b.Topic(nil).SegmentBytes != 1<<30 {
		t.Error("a bad neighbour changed good values")
	}
	if kept := b.current.Load().cluster; len(kept) != 1 {
		t.Errorf("kept: %v", kept)
	}
}

func TestBrokerAlterationsMustBeDynamic(t *testing.T) {
	b := mustNew(t, nil)
	for name, want := range map[string]string{
		"listeners":         "read when the broker starts",
		"ssl.keystore.type": "read when the broker starts", "listener.name.a.ssl.keystore.type": "read when the broker starts",
		"listener.name.a.ssl.keystore.location": "reloaded within a minute",
		"ssl.engine.factory.class":              "does not honour",
		"retention.ms":                          "log.retention.ms",
		"log.retention.mss":                     "did you mean log.retention.ms?",
		"millrace.wal.byte":                     "did you mean millrace.wal.bytes?",
	} {
		if err := b.ValidateBroker(map[string]string{name: "1"}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v; want %q", name, err, want)
		}
	}
	if err := b.ValidateBroker(map[string]string{"log.cleaner.min.compaction.lag.ms": "5", "log.cleaner.max.compaction.lag.ms": "4"}); err == nil {
		t.Error("defaults that cannot be together were taken")
	}
	if err := b.ValidateBroker(map[string]string{"log.retention.ms": "4", "num.partitions": "9"}); err != nil {
		t.Error(err)
	}
}

// TestWhatNobodyCanSetMayBeRemoved: kafka-reassign-partitions.sh --verify removes three throttles, and other tools remove settings that do not exist here.
func TestWhatNobodyCanSetMayBeRemoved(t *testing.T) {
	b := mustNew(t, nil)
	const rate, none = "leader.replication.throttled.rate", "num.replica.alter.log.dirs.threads"
	c, err := b.AlterBroker(map[string]string{rate: "1000"}, nil, []Alteration{{rate, OpDelete, nil}, {none, OpDelete, nil}})
	if err != nil || len(c.Values) != 0 {
		t.Errorf("%v, %v", c.Values, err)
	}
	if _, err := b.AlterBroker(nil, nil, []Alteration{{none, OpSet, str("1000")}}); err == nil {
		t.Error("it can be set")
	}
	if _, err := b.AlterBroker(nil, nil, []Alteration{{rate + "s", OpDelete, nil}}); err == nil {
		t.Error("a name that nobody knows can be removed")
	}
}

func str(s string) *string { return &s }

func TestIncrementalAlterations(t *testing.T) {
	b := mustNew(t, nil)
	for _, c := range []struct {
		name    string
		current map[string]string
		ops     []Alteration
		want    map[string]string
		err     string
	}{
		{"set", nil, []Alteration{{RetentionMs, OpSet, str(" 5 ")}}, map[string]string{RetentionMs: "5"}, ""},
		{"delete", map[string]string{RetentionMs: "5", SegmentMs: "6"}, []Alteration{{RetentionMs, OpDelete, nil}}, map[string]string{SegmentMs: "6"}, ""},
		{"delete what is not set", nil, []Alteration{{RetentionMs, OpDelete, nil}}, map[string]string{}, ""},
		{"delete a leftover", map[string]string{"old.name": "5"}, []Alteration{{"old.name", OpDelete, nil}}, map[string]string{}, ""},
		{"beside a leftover", map[string]string{"old.name": "5", SegmentMs: "none"}, []Alteration{{RetentionMs, OpSet, str("1")}}, map[string]string{"old.name": "5", SegmentMs: "none", RetentionMs: "1"}, ""},
		{"append to the default", nil, []Alteration{{CleanupPolicy, OpAppend, str("compact")}}, map[string]string{CleanupPolicy: "delete,compact"}, ""},
		{"append what is there", map[string]string{CleanupPolicy: "compact"}, []Alteration{{CleanupPolicy, OpAppend, str("compact")}}, map[string]string{CleanupPolicy: "compact"}, ""},
		{"subtract", map[string]string{CleanupPolicy: "compact,delete"}, []Alteration{{CleanupPolicy, OpSubtract, str("delete")}}, map[string]string{CleanupPolicy: "compact"}, ""},
		{"append to a number", nil, []Alteration{{RetentionMs, OpAppend, str("1")}}, nil, "Can't APPEND to key retention.ms because its type is not LIST."},
		{"null", nil, []Alteration{{RetentionMs, OpSet, nil}}, nil, "Null value"},
		{"twice", nil, []Alteration{{RetentionMs, OpSet, str("1")}, {RetentionMs, OpDelete, nil}}, nil, "duplicate"},
		{"unknown", nil, []Alteration{{"retention.mss", OpSet, str("1")}}, nil, "did you mean retention.ms"},
		{"unknown operation", nil, []Alteration{{RetentionMs, 9, str("1")}}, nil, "Unknown config operation 9"},
		{"no name", nil, []Alteration{{"", OpSet, str("1")}}, nil, "without a name"},
		{"outcome does not fit", map[string]string{MaxCompactionLagMs: "5"}, []Alteration{{MinCompactionLagMs, OpSet, str("6")}}, nil, "conflict"},
	} {
		got, err := b.AlterTopic(c.current, c.ops)
		switch {
		case c.err != "":
			if err == nil || !strings.Contains(err.Error(), c.err) {
				t.Errorf("%s: %v; want %q", c.name, err, c.err)
			}
		case err != nil:
			t.Errorf("%s: %v", c.name, err)
		default:
			if len(got.Values) != len(c.want) {
				t.Errorf("%s: %v; want %v", c.name, got.Values, c.want)
			}
			for k, v := range c.want {
				if got.Values[k] != v {
					t.Errorf("%s: %s=%q; want %q", c.name, k, got.Values[k], v)
				}
			}
		}
	}
}

func TestAppendNamesWhatItStartedFrom(t *testing.T) {
	b := mustNew(t, nil)
	c, err := b.AlterTopic(map[string]string{CleanupPolicy: "delete"}, []Alteration{{CleanupPolicy, OpAppend, str("compact")}})
	if err != nil || c.Expect[CleanupPolicy] != "delete" {
		t.Errorf("%+v, %v", c, err)
	}
	c, err = b.AlterTopic(nil, []Alteration{{CleanupPolicy, OpAppend, str("compact")}})
	if err != nil || len(c.ExpectAbsent) != 1 {
		t.Errorf("%+v, %v", c, err)
	}
}

func TestReplicationFactorFollowsTheBrokersUntilItIsSet(t *testing.T) {
	b := mustNew(t, nil)
	for brokers, want := range map[int]int{0: 1, 1: 1, 2: 2, 3: 3, 9: 3} {
		if got := b.DefaultReplicationFactor(brokers); got != want {
			t.Errorf("%d brokers: %d", brokers, got)
		}
	}
	b = mustNew(t, map[string]string{"offsets.topic.replication.factor": "2"})
	if got := b.OffsetsTopicReplicationFactor(1); got != 2 {
		t.Errorf("set to 2: %d", got)
	}
}

// The largest number is how people write "for ever".
func TestLargestTimesAreLong(t *testing.T) {
	b := mustNew(t, map[string]string{
		"offsets.retention.minutes": "2147483647", "replica.lag.time.max.ms": maxLong, "connections.max.idle.ms": maxLong,
	})
	const year = 365 * 24 * time.Hour
	for name, got := range map[string]time.Duration{
		"offsets.retention.minutes": b.OffsetsRetention(), "replica.lag.time.max.ms": b.ReplicaLagTime(), "connections.max.idle.ms": b.ConnectionsMaxIdle(),
	} {
		if got < year {
			t.Errorf("%s: %v", name, got)
		}
	}
}

// A file for every few records holds up the whole broker.
func TestSegmentsHaveALeastSize(t *testing.T) {
	b := mustNew(t, nil)
	for size, fine := range map[string]bool{"14": false, "16383": false, "16384": true} {
		if err := set(b, map[string]string{"segment.bytes": size}); (err == nil) != fine {
			t.Errorf("segment.bytes=%s: %v", size, err)
		}
		if err := b.ValidateBroker(map[string]string{"log.segment.bytes": size}); (err == nil) != fine {
			t.Errorf("log.segment.bytes=%s: %v", size, err)
		}
	}
}

func TestSizesFollowTheMachine(t *testing.T) {
	b := mustNew(t, nil)
	small := b.Sizes(Machine{Cores: 2, MemoryBytes: 4 << 30, DiskBytes: 100 << 30})
	if small.Shards != 1 || small.NetworkThreads != 1 || small.RingBytes != 64<<20 || small.WALBytes != 1<<30 || small.WALFileBytes != 64<<20 {
		t.Errorf("%+v", small)
	}
	large := b.Sizes(Machine{Cores: 64, MemoryBytes: 1 << 40, DiskBytes: 1 << 40})
	if large.Shards != 16 || large.NetworkThreads != 48 || large.RingBytes != 1<<30 || large.WALBytes != 1<<30 || large.WALFileBytes != 64<<20 {
		t.Errorf("%+v", large)
	}
	for _, m := range []Machine{
		{},
		{Cores: 1, MemoryBytes: 1 << 28, DiskBytes: 1 << 30},
		{Cores: 200, MemoryBytes: 1 << 42, DiskBytes: 1 << 44},
		{Cores: 64, MemoryBytes: 1 << 38, DiskBytes: 10 << 30}, // a small volume on a large machine
		{Cores: 16, MemoryBytes: 1 << 36, DiskBytes: 2 << 30},
	} {
		if s := b.Sizes(m); s.Check(m) != nil {
			t.Errorf("%+v gives %+v: %v", m, s, s.Check(m))
		}
	}
	for _, wrong := range []struct{ name, value, said string }{
		{"millrace.tail.ring.bytes", "100000", "too small"},
		{"millrace.tail.ring.bytes", "1099511627776", "has 4294967296 bytes of memory"},
		{"millrace.wal.bytes", "300000", "too small"},
		{"millrace.wal.bytes", "107374182400", "the disk of the data directory has 107374182400 bytes"}, // it would leave no room for records
		{"millrace.wal.file.bytes", "65536", "too small"},
	} {
		m := Machine{Cores: 2, MemoryBytes: 4 << 30, DiskBytes: 100 << 30}
		err := mustNew(t, map[string]string{wrong.name: wrong.value}).Sizes(m).Check(m)
		if err == nil || !strings.Contains(err.Error(), wrong.name) || !strings.Contains(err.Error(), wrong.said) {
			t.Errorf("%s=%s: %v", wrong.name, wrong.value, err)
		}
	}
	said := mustNew(t, map[string]string{"millrace.shards": "2", "millrace.tail.ring.bytes": "67108864", "queued.max.request.bytes": "1000"})
	if s := said.Sizes(Machine{Cores: 64, MemoryBytes: 1 << 40, DiskBytes: 1 << 40}); s.Shards != 2 || s.RingBytes != 32<<20 || s.NetworkMemoryBytes != 1000 {
		t.Errorf("%+v", s)
	}
}

func TestListeners(t *testing.T) {
	for _, c := range []struct{ text, want, err string }{
		{"PLAINTEXT://:9092", ":9092", ""},
		{"PLAINTEXT://[::1]:9092, CLIENT://127.0.0.1:9093", "[::1]:9092 127.0.0.1:9093", ""},
		{"SASL_SSL://:9093", "", "GSSAPI, needs a keytab"},
		{"SSL://:9093", ":9093", ""},
		{"localhost:9092", "", "PLAINTEXT://host:port"},
		{"PLAINTEXT://::1:9092", "", "brackets"},
		{"PLAINTEXT://:70000", "", "no port"},
		{"PLAINTEXT://my host:9092", "", `"my host" is no host`},
		{"INTERNAL://10.0.0.1:9092,external://0.0.0.0:9093", "10.0.0.1:9092 0.0.0.0:9093", ""},
		{"A://[::1]:9092,A://127.0.0.1:9092", "[::1]:9092 127.0.0.1:9092", ""}, // one listener with two addresses
		{"A://[::1]:9092,B://127.0.0.1:9092", "[::1]:9092 127.0.0.1:9092", ""},
		{"A://:0,B://:0", ":0 :0", ""},
		{"A://:9092,a://:9092", "", "the name A is given twice"},
		{"A://:9092,a://:9093", "", "the name A is given twice"},
		{"A://:9092,B://:9092", "", "A and B both have port 9092"},
		{"A://10.0.0.1:9092,B://10.0.0.2:9092", "", "A and B both have port 9092"},
		{"", "", "at least one"},
	} {
		b, err := New(map[string]string{"listeners": c.text})
		if c.err != "" {
			if err == nil || !strings.Contains(err.Error(), c.err) {
				t.Errorf("%s: %v; want %q", c.text, err, c.err)
			}
			continue
		}
		if err != nil {
			t.Errorf("%s: %v", c.text, err)
			continue
		}
		list, _ := b.Listeners()
		var got []string
		for _, l := range list {
			got = append(got, l.Address())
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: %v", c.text, got)
		}
	}
}

func TestAdvertisedListeners(t *testing.T) {
	const two = "INTERNAL://10.0.0.1:9092,EXTERNAL://0.0.0.0:9093"
	for _, c := range []struct{ listeners, advertised, want, err string }{
		{two, "", "[INTERNAL://10.0.0.1:9092 EXTERNAL://0.0.0.0:9093]", ""},
		{two, "EXTERNAL://kafka.example.com:19093,internal://10.0.0.1:9092", "[EXTERNAL://kafka.example.com:19093 INTERNAL://10.0.0.1:9092]", ""},
		{two, "EXTERNAL://kafka.example.com:9093", "[EXTERNAL://kafka.example.com:9093]", ""},
		{two, "EXTERNAL://a:1,EXTERNAL://b:2", "", "the name EXTERNAL is given twice"},
		{two, "OUTSIDE://a:1", "", "OUTSIDE is not in listeners, which has INTERNAL, EXTERNAL"},
		{two, "EXTERNAL://:9093", "[EXTERNAL://:9093]", ""},
		{two, "EXTERNAL://0.0.0.0:9093", "", "cannot connect to EXTERNAL://0.0.0.0:9093"},
		{two, "EXTERNAL://[::]:9093", "", "cannot connect to EXTERNAL://[::]:9093"},
	} {
		b, err := New(map[string]string{"listeners": c.listeners, "advertised.listeners": c.advertised})
		if c.err != "" {
			if err == nil || !strings.Contains(err.Error(), c.err) {
				t.Errorf("%s: %v; want %q", c.advertised, err, c.err)
			}
			continue
		}
		if err != nil {
			t.Errorf("%s: %v", c.advertised, err)
			continue
		}
		if list, _ := b.AdvertisedListeners(); fmt.Sprint(list) != c.want {
			t.Errorf("%s: %v, want %s", c.advertised, list, c.want)
		}
	}
}

func TestNodeIDHasTwoNames(t *testing.T) {
	for _, c := range []struct {
		values map[string]string
		want   int32
	}{
		{nil, 1},
		{map[string]string{"broker.id": "4"}, 4},
		{map[string]string{"node.id": "5"}, 5},
		{map[string]string{"node.id": "5", "broker.id": "5"}, 5},
	} {
		b := mustNew(t, c.values)
		if got := b.NodeID(); got != c.want {
			t.Errorf("%v: %d", c.values, got)
		}
		for _, e := range b.DescribeBroker([]string{"broker.id", "node.id"}) {
			if want := strconv.Itoa(int(c.want)); e.Value == nil || *e.Value != want {
				t.Errorf("%v: %s is not described as %s", c.values, e.Name, want)
			}
		}
	}
	if _, err := New(map[string]string{"node.id": "5", "broker.id": "6"}); err == nil {
		t.Error("two different ids were taken")
	}
}

func TestNearestGuessesOnlyWhenClose(t *testing.T) {
	names := BrokerNames()
	for name, want := range map[string]string{
		"num.partition":          "num.partitions",
		"log.retention.hour":     "log.retention.hours",
		"auto.create.topic":      "",
		"LOG.SEGMENT.BYTES":      "log.segment.bytes",
		"lgo.dirs":               "log.dirs",
		"":                       "",
		"zzz":                    "",
		strings.Repeat("x", 1e5): "",
	} {
		if got := Nearest(name, names); got != want && !(name == "auto.create.topic" && got == "auto.create.topics.enable") {
			t.Errorf("%.20s: %q; want %q", name, got, want)
		}
	}
	if d := distance("ab", "ba"); d != 1 {
		t.Errorf("a swap costs %d", d)
	}
}

func TestReferenceNamesEverySetting(t *testing.T) {
	var b strings.Builder
	if err := WriteReference(&b); err != nil {
		t.Fatal(err)
	}
	for _, name := range append(BrokerNames(), TopicNames()...) {
		if !strings.Contains(b.String(), "`"+name+"`") {
			t.Errorf("%s is missing", name)
		}
	}
}

// The time between assignments is the one setting of these groups that can change for all of them while brokers run.
func TestAssignmentIntervalsCanChange(t *testing.T) {
	b := mustNew(t, nil)
	values := map[string]string{"group.consumer.assignment.interval.ms": "2000", "group.streams.assignment.interval.ms": "3000"}
	if err := b.ValidateBroker(values); err != nil {
		t.Fatal(err)
	}
	b.SetDynamic(dynamic{all: values})
	if c, s := b.ConsumerGroup(nil).AssignmentInterval, b.StreamsGroup(nil).AssignmentInterval; c != 2*time.Second || s != 3*time.Second {
		t.Errorf("%s and %s", c, s)
	}
	if err := b.ValidateBroker(map[string]string{"group.consumer.session.timeout.ms": "50000"}); err == nil {
		t.Error("session timeouts can change, too")
	}
}
