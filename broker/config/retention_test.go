package config

import (
	"strings"
	"testing"

	"millrace/internal/testkit/must"
)

// pairs reads "name=value name=value".
func pairs(text string) map[string]string {
	values := map[string]string{}
	for word := range strings.FieldsSeq(text) {
		name, value, _ := strings.Cut(word, "=")
		values[name] = value
	}
	return values
}

func TestAFileWithARetentionOfZeroIsRefused(t *testing.T) {
	for text, refusal := range map[string]string{
		"log.retention.hours=0":                          "f:1: Invalid value 0 for configuration log.retention.hours",
		"log.retention.hours=1\nlog.retention.minutes=0": "f:2: Invalid value 0 for configuration log.retention.minutes",
		"log.retention.ms=0":                             "write -1 for no limit",
		"log.retention.hours=0\nlog.retention.minutes=1": "",
		"log.retention.minutes=0\nlog.retention.ms=-5":   "",
		"log.retention.hours=2147483647":                 "",
		"log.retention.bytes=0":                          "",
	} {
		f := must.Get(Parse(strings.NewReader(text), "f"))
		b, err := New(f.Values)
		if (err != nil) != (refusal != "") || err != nil && !strings.Contains(f.Locate(err).Error(), refusal) {
			t.Errorf("%q: %v", text, err)
		}
		if c := EngineConfig(b.Topic(nil)); err == nil && (c.RetentionMillis == 0 || c.RetentionBytes == 0) {
			t.Errorf("%q keeps no records", text)
		}
	}
}

func TestOnlyATopicMaySetARetentionOfZero(t *testing.T) {
	b := mustNew(t, pairs("node.id=7 log.retention.hours=2"))
	for _, name := range []string{"log.retention.ms", "log.retention.minutes", "log.retention.hours", "log.retention.bytes"} {
		if _, err := b.AlterBroker(nil, nil, []Alteration{{name, OpSet, str("0")}}); err == nil || !strings.Contains(err.Error(), "-1 for no limit") {
			t.Errorf("%s: %v", name, err)
		}
		stored := dynamic{own: pairs(name + "=0")} // by an earlier version
		if !b.SetDynamic(stored) || b.SetDynamic(stored) {
			t.Errorf("%s is not reported once", name)
		}
		if topic := b.Topic(nil); topic.RetentionMs != 2*hourMillis || topic.RetentionBytes != -1 {
			t.Errorf("%s gives %+v", name, topic)
		}
		if why := PrecedenceOn(b).Ineffective(); len(why) != 1 || !strings.HasSuffix(why[0], "millrace config unset broker:7 "+name) {
			t.Errorf("%s: %q", name, why)
		}
	}
	c := must.Get(b.AlterTopic(nil, []Alteration{{RetentionMs, OpSet, str("0")}, {RetentionBytes, OpSet, str("0")}}))
	if topic := b.Topic(c.Values); topic.RetentionMs != 0 || topic.RetentionBytes != 0 {
		t.Errorf("%+v", topic)
	}
}

// Another node, whose file has no log.retention.ms, has accepted the dynamic value.
func TestAFileHidesNoLongerDynamicRetention(t *testing.T) {
	for hours, want := range map[string]int64{"720": 720 * hourMillis, "-1": -1, "1": 2 * hourMillis} {
		b := mustNew(t, pairs("log.retention.ms=7200000"))
		b.SetDynamic(dynamic{all: pairs("log.retention.hours=" + hours)})
		holds, source := hours != "1", b.DescribeTopic(nil, []string{RetentionMs})[0].Source
		if got := b.Topic(nil).RetentionMs; got != want || holds != (source == DynamicDefaultBroker) {
			t.Errorf("%s hours: %d from source %d", hours, got, source)
		}
		if holds == (len(PrecedenceOn(b).Ineffective()) == 1) || holds != (len(b.Overrides()) == 1) {
			t.Errorf("%s hours: the warnings are %q and %v", hours, PrecedenceOn(b).Ineffective(), b.Overrides())
		}
	}
}
