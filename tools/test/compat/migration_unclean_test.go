package compat

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/internal/testkit/must"
)

func electUncleanly(t *testing.T, k *kafkaCluster) {
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics = []kmsg.CreateTopicsRequestTopic{{
		Topic: "unclean", NumPartitions: -1, ReplicationFactor: -1, ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{2, 3}}},
		Configs: []kmsg.CreateTopicsRequestTopicConfig{{Name: "unclean.leader.election.enable", Value: new("true")}},
	}}
	resp, err := req.RequestWith(t.Context(), clientOf(t, k.addr))
	must.OK(t, err)
	must.OK(t, kerr.ErrorForCode(resp.Topics[0].ErrorCode))
	k.create(t, "unclean-other", 1)
	m := newTarget(t)
	m.start(k, "unclean*")
	millrace(t, "produce", "unclean", "kept", "-b", k.addr)
	k.kill(3)
	k.awaitISR(t, "unclean", 1)
	millrace(t, "produce", "unclean", "lost", "lost", "-b", k.addr)
	m.awaitCopy(k.addr, "unclean")
	k.kill(2)
	k.restart(t, 3)
	defer k.restart(t, 2)
	millrace(t, "produce", "unclean", "new", "new", "new", "-b", k.addr, "--timeout", "2m")

	m.awaitStatus("--accept-loss")
	if _, err := m.try(0, "promote"); err == nil {
		t.Fatal("a stopped topic was promoted")
	}
	millrace(t, "produce", "unclean-other", "a", "-b", k.addr)
	m.awaitCopy(k.addr, "unclean-other")
	if all := records(t, m.addr, "unclean", kgo.ReadCommitted()); len(all) != 3 || string(all[2].Value) != "lost" {
		t.Fatalf("%d records are here before the decision", len(all))
	}
	m.run("start", "--topics", "unclean", "--accept-loss")
	m.awaitCopy(k.addr, "unclean")
	sameRecords(t, k.addr, m.addr, "unclean")
}
