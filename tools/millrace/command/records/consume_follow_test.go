package records

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/internal/testkit/must"
)

func TestOneLookThatMissesATopicDeletesNothing(t *testing.T) {
	a := topicState{[16]byte{1}, 1}
	w := topicWatch{known: map[string]topicState{"a": a}, looks: make(chan map[string]topicState, 1)}
	for i, look := range []topicState{{}, a, {}, {[16]byte{2}, 3}} {
		w.looks <- map[string]topicState{"a": look}
		if deleted, added := w.changes(); len(deleted) != i/3 || len(added) > 0 {
			t.Errorf("look %d: deleted %v, added %v", i, deleted, added)
		}
	}
}

func TestATopicThatIsDeletedDuringThePlanIsLeftOut(t *testing.T) {
	t.Parallel()
	brokers := must.Get(kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "a", "b")))
	defer brokers.Close()
	client := must.Get(kgo.NewClient(kgo.SeedBrokers(brokers.ListenAddrs()...)))
	defer client.Close()
	var notices strings.Builder
	c := consumer{topics: []string{"a", "b", "gone"}, notices: &notices}
	err := c.withoutDeleted(t.Context(), client, func() error {
		if !slices.Contains(c.topics, "b") {
			return nil
		}
		must.Get(kadm.NewClient(client).DeleteTopic(t.Context(), "b"))
		return context.Canceled
	})
	if err != nil || !slices.Equal(c.topics, []string{"a"}) || strings.Count(notices.String(), "was deleted") != 2 {
		t.Errorf("%v, %v, %s", err, c.topics, &notices)
	}
}

func TestAGroupReadsAnAddedPartitionFromItsStart(t *testing.T) {
	end, committed := kgo.NewOffset().AtEnd(), kgo.NewOffset().At(5)
	got := must.Get(startAdded(map[string]topicState{"a": {partitions: 1}})(t.Context(), map[string]map[int32]kgo.Offset{"a": {0: end, 1: end, 2: committed}}))["a"]
	if got[0] != end || got[1] != kgo.NewOffset().AtStart() || got[2] != committed {
		t.Error(got)
	}
}
