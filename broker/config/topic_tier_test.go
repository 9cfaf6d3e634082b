package config

import (
	"strings"
	"testing"
)

func tieredBroker(t *testing.T) *Broker {
	t.Helper()
	b, err := New(map[string]string{TierURL: "file:///mnt/x", "log.retention.ms": "1000", "log.retention.bytes": "2048"})
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func tieredTopic(b *Broker, settings string) (Topic, error) {
	var ops []Alteration
	for _, s := range strings.Fields("remote.storage.enable=true " + settings) {
		name, value, _ := strings.Cut(s, "=")
		ops = append(ops, Alteration{Name: name, Value: &value})
	}
	c, err := b.AlterTopic(nil, ops)
	return b.Topic(c.Values), err
}

func TestSettingsOfATieredTopicAreCheckedWithInheritedValues(t *testing.T) {
	for settings, want := range map[string]string{
		"cleanup.policy=delete,compact":                     "only supports topics with cleanup.policy=delete",
		"local.retention.ms=1001":                           "must not be more than retention.ms property value: 1000",
		"local.retention.bytes=-1":                          "must not be -1 as retention.bytes value is set as 2048",
		"remote.log.copy.disable=true local.retention.ms=5": "`local.retention.ms` and `retention.ms` must be set to the identical value",
	} {
		if _, err := tieredTopic(tieredBroker(t), settings); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", settings, err, want)
		}
	}
}

func TestLocalRetentionIsResolved(t *testing.T) {
	for settings, want := range map[string][2]int64{
		"":                                      {2048, 1000},
		"local.retention.ms=10":                 {2048, 10},
		"retention.ms=-1 local.retention.ms=-1": {2048, -1},
		"cleanup.policy= local.retention.ms=10": {-1, 10},
		"remote.log.copy.disable=true local.retention.ms=1000": {-1, -1},
	} {
		topic, err := tieredTopic(tieredBroker(t), settings)
		if bytes, millis := topic.LocalRetention(); err != nil || [2]int64{bytes, millis} != want {
			t.Errorf("%s: %d bytes, %d ms, %v; want %v", settings, bytes, millis, err, want)
		}
	}
}

func TestLocalRetentionIsNotCheckedWithoutTiering(t *testing.T) {
	b, err := New(map[string]string{"log.retention.ms": "1000", "log.local.retention.ms": "2000", TierSwitch: "true"})
	if err != nil || b.get(TierSwitch).n != 0 {
		t.Fatalf("%v, or the switch is on without a store", err)
	}
	if _, err := tieredTopic(b, "local.retention.ms=5"); err == nil || !strings.Contains(err.Error(), "Tiered Storage functionality is disabled") {
		t.Errorf("a tiered topic without a store: %v", err)
	}
	b = tieredBroker(t)
	if _, err := b.AlterTopic(nil, []Alteration{{Name: LocalRetentionMs, Value: new("2000")}}); err != nil || b.get(TierSwitch).n != 1 {
		t.Errorf("%v, or the switch is off with a store", err)
	}
	if b.ValidateBroker(map[string]string{"log.local.retention.ms": "2000"}) == nil {
		t.Error("a broker with a store accepts a default that no tiered topic can have")
	}
}

func TestSwitchingTieringOffNeedsConsent(t *testing.T) {
	on := TopicTier{Enabled: true}
	if CheckTierChange(on, TopicTier{}) == nil || CheckTierChange(on, TopicTier{DeleteOnDisable: true}) != nil || CheckTierChange(TopicTier{}, TopicTier{}) != nil {
		t.Error("only the step from on to off without remote.log.delete.on.disable must fail")
	}
}

func TestAChangeExpectsTheTierSettingsThatWereChecked(t *testing.T) {
	var c Change
	c.ExpectTier(map[string]string{RemoteDeleteOnDisable: "true", RetentionMs: "1"})
	if len(c.Expect) != 1 || c.Expect[RemoteDeleteOnDisable] != "true" || len(c.ExpectAbsent) != 1 || c.ExpectAbsent[0] != RemoteStorageEnable {
		t.Errorf("%+v", c)
	}
}
