package main

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kadm"
)

// following is a consume that runs beside a test. It collects the records and the notices.
type following struct {
	t     *testing.T
	ended chan error
	mu    sync.Mutex
	text  strings.Builder
}

func (f *following) Write(b []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.text.Write(b)
}

func (s shell) follow(args ...string) *following {
	f, root := &following{t: s.t, ended: make(chan error, 1)}, newRootCommand()
	root.SetArgs(slices.Concat([]string{"consume", "--bootstrap-servers", s.seeds}, args))
	root.SetOut(f)
	root.SetErr(f)
	go func() { f.ended <- root.ExecuteContext(s.t.Context()) }()
	return f
}

func (f *following) await(text string) {
	f.t.Helper()
	eventually.True(f.t, "the output "+text, func() bool {
		f.mu.Lock()
		defer f.mu.Unlock()
		return strings.Contains(f.text.String(), text)
	})
}

func TestConsumeFollowsItsTopics(t *testing.T) {
	if testing.Short() {
		t.Skip("it waits for several looks at the metadata")
	}
	t.Parallel()
	for _, args := range []string{"t-*", "t-* --group g", "t-* t-b"} {
		t.Run(args, func(t *testing.T) {
			t.Parallel()
			s := newShell(t)
			s.run("topic", "create", "t-a", "t-b", "t-c", "-r", "1", "-p", "1")
			s.run("produce", "t-a", "first")
			f := s.follow(strings.Fields(args + " --from start")...)
			f.await("first")
			s.run("topic", "delete", "t-c")
			f.await("note: the topic t-c was deleted")
			s.run("topic", "add-partitions", "t-b", "--partitions", "2")
			s.run("produce", "t-b", "-p", "1", "added")
			f.await("added")
			s.run("topic", "delete", "t-a", "t-b")
			want := "all topics that were being read are deleted"
			if strings.HasSuffix(args, "t-b") {
				want = "the topic t-b was deleted"
			}
			if err := <-f.ended; err == nil || err.Error() != want {
				t.Errorf("it ended with %v", err)
			}
		})
	}
}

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
