package broker

import (
	"context"
	"testing"

	"millrace/engine"
	"millrace/engine/format"
	"millrace/engine/offline"
	"millrace/raft"
)

// repairDir repairs a data directory, whatever that costs.
func repairDir(t *testing.T, dir string) *offline.RepairReport {
	t.Helper()
	r, err := offline.Repair(context.Background(), offline.RepairOptions{Dir: dir, Recover: func(ctx context.Context, m format.Meta) error {
		e, err := engine.Open(engine.Options{Dir: dir, NodeID: m.NodeID, ClusterID: m.ClusterID, Warn: t.Logf})
		if err != nil {
			return err
		}
		return e.Close(ctx)
	}}, true)
	if err != nil {
		t.Fatalf("%+v, %v", r, err)
	}
	return r
}

// TestRepairIsToldToTheCluster: a log that was repaired lacks what it had acknowledged. Its broker does not lead on the strength of it, and says
// so until the cluster has heard it, and not once more.
func TestRepairIsToldToTheCluster(t *testing.T) {
	f := newFleet(t, 1, 2, 3)
	f.start(bootstrap, 1, 2, 3)
	f.create(2, on("cut", 1), on("whole", 1))
	produceN(t, f.client(2), "cut", 0, 2000) // enough for a segment file
	produceN(t, f.client(2), "whole", 0, 10)
	f.stopNode(1)

	hurtSegment(t, f.nodes[1].dir, "cut", 100)
	if r := repairDir(t, f.nodes[1].dir); len(r.Lost) != 1 {
		t.Fatalf("%+v", r)
	}
	leads := func(topic string) bool {
		img := f.agree(1, 2, 3)
		return img.Partition(topic, 0).Leader != raft.NoLeader
	}
	f.start(nil, 1)
	if b := f.b(1); len(b.dirs.Home().Recovery().Repaired) == 0 || len(b.repairedLogs()) > 0 {
		t.Error("each time that it coordinates transactions it would fence their producers")
	}
	if leads("cut") || !leads("whole") {
		t.Error("who leads: ", leads("cut"), leads("whole"))
	}
	f.electUncleanly(1, "cut")
	f.stopNode(1)
	f.start(nil, 1)
	if !leads("cut") {
		t.Error("it was told twice")
	}
}
