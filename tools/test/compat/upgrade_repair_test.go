package compat

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
)

// repairCeiling is the setting that keeps the repair running until the upgrade is done.
const repairCeiling = "millrace.balance.bytes.per.second"

// A cluster of the previous release rebuilds the replicas of its dead fourth node. Meanwhile, and under load, the other three are
// upgraded node by node, go back and are upgraded again. The repair must outlast each step, and then end. A new level can be finalized
// only after the dead node is removed, because it could return with its old version.
func TestUpgradeWhileARepairRuns(t *testing.T) {
	previous, current := previousRelease(t), binary(t)
	r := startRepairRun(t, previous)
	for _, binary := range []string{current, previous, current} {
		use(t, binary)
		for i, n := range r.nodes {
			t.Logf("node %d to %s", i+1, binary)
			n.stop()
			n.start()
			r.awaitRepairAndLoad()
		}
	}
	before := r.level()
	_, refusal := tryMillrace(t, "cluster", "finalize", "--data-dir", filepath.Join(r.nodes[0].dir, "data"))
	if now := r.level(); now != before || refusal != nil && !strings.Contains(refusal.Error(), "node 4 knows") {
		t.Fatalf("beside the dead node, the level went from %d to %d: %v", before, now, refusal)
	}
	r.awaitRepairAndLoad()
	millrace(t, "config", "unset", "broker", repairCeiling, "--bootstrap-servers", r.addr)
	r.awaitReplicas("the end of the repair", func(p kadm.PartitionDetail) bool { return len(p.Replicas) == 3 && len(p.ISR) == 3 })
	r.command("cluster", "remove", "4")
	t.Log(r.command("cluster", "finalize"))
	if now := r.level(); (now > before) != (refusal != nil) {
		t.Fatalf("the level went from %d to %d, but the first attempt had ended with: %v", before, now, refusal)
	}
	inSync(t, r.nodes[0])

	r.backlog.finish()
	for _, n := range r.nodes { // every replica leads once, also the rebuilt ones
		n.stop()
		verify(t, r.addr, r.backlog)
		millrace(t, "log", "check", "--data-dir", filepath.Join(n.dir, "data"))
		n.start()
		inSync(t, n)
	}
}

// repairRun has the three nodes that live, and the load on the topic that is repaired.
type repairRun struct {
	*target
	admin   *kadm.Client
	backlog *load
}

func startRepairRun(t *testing.T, binary string) *repairRun {
	use(t, binary)
	r := &repairRun{target: newTarget(t)}
	r.admin = kadm.NewClient(clientOf(t, r.addr))
	_, port, _ := net.SplitHostPort(freeAddress(t))
	first := r.nodes[0].args
	dying := &server{t: t, command: "raft-cluster", admin: freeAddress(t), dir: t.TempDir()}
	dying.args = append(slices.Clone(smallNode), "--node-id", "4", "--kafka-port", port, "--raft-addr", freeAddress(t), "--join", "--peers", first[slices.Index(first, "--peers")+1])
	t.Cleanup(dying.stop)
	dying.start()

	millrace(t, "config", "set", "broker", repairCeiling+"=16384", "millrace.balance.repair.ms=30000", "--bootstrap-servers", r.addr)
	millrace(t, "topic", "create", "repaired", "--partitions", "4", "--bootstrap-servers", r.addr)
	r.backlog = startLoad(t, r.addr, "repaired", "small")
	r.addBacklog()
	dying.kill()
	r.awaitRepairAndLoad()
	return r
}

// addBacklog writes 64 MB beside the load, and enters them in its ledger.
func (r *repairRun) addBacklog() {
	client := clientOf(r.t, r.addr, kgo.DefaultProduceTopic("repaired"), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	var large []*kgo.Record
	for i := range 2000 {
		large = append(large, kgo.StringRecord(fmt.Sprintf("large %d %s", i, strings.Repeat("x", 32_000))))
	}
	must.OK(r.t, client.ProduceSync(within(r.t, patience), large...).FirstErr())
	r.backlog.mu.Lock()
	defer r.backlog.mu.Unlock()
	for _, record := range large {
		r.backlog.acked[string(record.Value)] = describe(record)
	}
	r.backlog.sent += len(large)
}

// awaitRepairAndLoad waits until the repair runs, the old replicas on the live nodes are in sync, and the load goes on.
func (r *repairRun) awaitRepairAndLoad() {
	eventually.Within(r.t, patience, "a running repair", func(context.Context) error {
		out, err := tryMillrace(r.t, "cluster", "moves", "--json", "--data-dir", filepath.Join(r.nodes[0].dir, "data"))
		type move struct{ Topic, Reason string }
		var report struct{ Moves []move }
		if err == nil {
			err = json.Unmarshal([]byte(out), &report)
		}
		return orElse(err, slices.Contains(report.Moves, move{"repaired", "repair"}), "%s", out)
	})
	r.awaitReplicas("the live replicas", func(p kadm.PartitionDetail) bool {
		return len(p.ISR) == 3 || len(p.ISR) == 2 && slices.Contains(p.Replicas, 4)
	})
	r.backlog.progress()
}

// awaitReplicas waits until node 4 is in no ISR, and each partition is as wanted.
func (r *repairRun) awaitReplicas(what string, wanted func(kadm.PartitionDetail) bool) {
	eventually.Within(r.t, patience, what, func(ctx context.Context) error {
		topics, err := r.admin.ListTopics(ctx, "repaired")
		all := topics["repaired"].Partitions.Sorted()
		other := func(p kadm.PartitionDetail) bool { return slices.Contains(p.ISR, 4) || !wanted(p) }
		return orElse(err, len(all) > 0 && !slices.ContainsFunc(all, other), "%+v", all)
	})
}
