package replica

import (
	"slices"
	"testing"

	"millrace/raft"
)

func TestAChangeOfSettingsResolvesOnlyTheTopicsThatItConcerns(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 2, 1)
	w.do(raft.CreateTopics{Topics: []raft.NewTopic{{Name: "u", ID: raft.NewUUID(), Assignments: [][]int32{{1}}}}})
	w.follow()
	s := w.nodes[1].set
	var resolved []string
	settings := s.settings
	s.settings = func(img *raft.Image, topic string) *Settings {
		resolved = append(resolved, topic)
		return settings(img, topic)
	}
	for r, want := range map[raft.ConfigResource][]string{
		{Type: raft.ConfigTopic, Name: "u"}:       {"u"},
		{Type: raft.ConfigBroker}:                 {"t", "u"},
		{Type: raft.ConfigBroker, Name: "1"}:      {"t", "u"},
		{Type: raft.ConfigGroup, Name: "t"}:       nil,
		{Type: raft.ConfigClientQuota, Name: "t"}: nil,
	} {
		resolved = nil
		w.do(raft.AlterConfigs{Resources: []raft.ConfigChange{{Resource: r, Set: map[string]string{"k": "v"}}}})
		w.follow()
		if slices.Sort(resolved); !slices.Equal(resolved, want) {
			t.Errorf("%+v: the settings of %v are resolved again, want %v", r, resolved, want)
		}
	}
}
