package config

import (
	"strings"
	"testing"
)

// MirrorMaker 2 sends Kafka all settings of a topic that are neither defaults nor read-only, and Kafka refuses unknown names.
func TestOwnTopicSettingsAreDescribedAsReadOnlyAndCanBeChanged(t *testing.T) {
	b, err := New(nil)
	if err != nil {
		t.Fatal(err)
	}
	overrides := map[string]string{}
	for _, s := range topicSettings {
		overrides[s.Name] = s.Default
	}
	own := 0
	for _, e := range b.DescribeTopic(overrides, nil) {
		if e.ReadOnly != strings.HasPrefix(e.Name, "millrace.") {
			t.Errorf("%s is read-only: %t", e.Name, e.ReadOnly)
		}
		if e.ReadOnly {
			own++
			if _, err := b.AlterTopic(nil, []Alteration{{Name: e.Name, Op: OpSet, Value: e.Value}}); err != nil {
				t.Error(err)
			}
		}
	}
	if own == 0 {
		t.Error("no setting is Millrace's own")
	}
}
