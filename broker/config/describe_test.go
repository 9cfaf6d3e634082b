package config

import (
	"slices"
	"strconv"
	"testing"

	"millrace/internal/testkit/must"
)

// MirrorMaker 2 sends Kafka all settings of a topic that are neither defaults nor read-only, and Kafka refuses them all for one
// unknown name or invalid value.
func TestTopicSettingsThatKafkaRefusesAreDescribedAsReadOnlyAndCanBeChanged(t *testing.T) {
	b, kafkas, refused := must.Get(New(nil)), kafkaSettings(t), 0
	for _, s := range topicSettings {
		i := slices.IndexFunc(kafkas, func(k kafkaSetting) bool { return k.of == "topic" && k.name == s.Name })
		taken := map[string]bool{s.Default: i >= 0}
		if i >= 0 {
			for limit, step := range map[string]int64{kafkas[i].least: -1, kafkas[i].most: 1} {
				if n, err := strconv.ParseInt(limit, 10, 64); err == nil {
					taken[limit], taken[strconv.FormatInt(n+step, 10)] = true, false
				}
			}
		}
		for value, want := range taken {
			if _, err := s.parse(value); err != nil {
				continue // no topic has this value here either
			}
			if e := b.DescribeTopic(map[string]string{s.Name: value}, []string{s.Name})[0]; e.ReadOnly == want {
				t.Errorf("%s=%s is read-only: %t", s.Name, value, e.ReadOnly)
			}
			if !want {
				refused++
				must.Get(b.AlterTopic(nil, []Alteration{{Name: s.Name, Op: OpSet, Value: &value}}))
			}
		}
	}
	if !b.DescribeTopic(map[string]string{RemoteStorageEnable: "true"}, []string{RemoteStorageEnable})[0].ReadOnly {
		t.Error("a Kafka without tiered storage would refuse the copy of a tiered topic")
	}
	if refused == 0 {
		t.Error("Kafka takes all settings")
	}
}
