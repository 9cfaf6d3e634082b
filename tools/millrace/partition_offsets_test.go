package main

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/testcluster"
)

func TestOnePartitionCanBeUsedWhileAnotherHasNoLeader(t *testing.T) {
	t.Parallel()
	f := testcluster.StartThree(t)
	s := shell{t, f.Broker(1).Addr().String()}
	topic := testcluster.NewTopic("orders", -1, -1)
	topic.ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Partition: 0, Replicas: []int32{1}}, {Partition: 1, Replicas: []int32{2}}}
	created := testcluster.Ask(t, testcluster.Client(t, f.Broker(1)), testcluster.CreateRequest(topic))
	testcluster.WantCode(t, "create the topic", created.Topics[0].ErrorCode, nil)
	s.run("produce", "orders", "-p", "0", "a", "b", "c")
	f.StopNode(2)
	eventually.True(t, "a partition without a leader", func() bool {
		_, _, err := s.try("", "consume", "orders", "-p", "1", "-e", "--timeout", "1")
		return err != nil
	})
	for args, want := range map[string]string{
		"--from start -e": "a b c", "--from 1h -e": "a b c", "--from start --until 2099-01-01": "a b c", "--from -1 -e --read-committed": "c", "--from 1 --max 1": "b",
	} {
		if got := s.run(append([]string{"consume", "orders", "-p", "0"}, strings.Fields(args)...)...); strings.Join(strings.Fields(got), " ") != want {
			t.Errorf("%s: %q", args, got)
		}
	}
	s.run("topic", "trim", "orders:0", "--before", "2")
	if got := s.run("consume", "orders", "-p", "0", "--from", "start", "-e"); got != "c\n" {
		t.Errorf("after the trim: %q", got)
	}
}
