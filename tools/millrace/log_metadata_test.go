package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/broker/security/acl"
	"millrace/engine"
	"millrace/engine/batch"
	"millrace/internal/testkit/must"
	"millrace/internal/testkit/testcluster"
	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/command/connect"
	"millrace/tools/millrace/command/datadir"
)

// stoppedStandalone returns the directory of a broker with ten records in the topic orders.
func stoppedStandalone(t *testing.T) string {
	dir := t.TempDir()
	b, stop := testcluster.StartBroker(t, dir)
	c := testcluster.Client(t, b)
	testcluster.CreateTopic(t, c, "orders", 1)
	testcluster.CreateTopic(t, c, "compacted", 2, "cleanup.policy", "compact")
	testcluster.ProduceN(t, c, "orders", 0, 10)
	c.Close()
	stop()
	return dir
}

// wantLog runs a log command on a directory, and compares its error and parts of its output.
func wantLog(t *testing.T, dir, command string, want error, parts ...string) string {
	t.Helper()
	out, err := runLog(t, append(strings.Fields(command), "--data-dir", dir)...)
	for _, part := range parts {
		if !errors.Is(err, want) || !strings.Contains(out, part) {
			t.Fatalf("%s: want %v and %q, got %v\n%s", command, want, part, err, out)
		}
	}
	return out
}

func TestLogRepairBringsTheMetadataOfAStandaloneBrokerBack(t *testing.T) {
	dir := stoppedStandalone(t)
	must.OK(t, os.Truncate(filepath.Join(dir, "raft/log/journal"), 5000))
	wantLog(t, dir, "check", cli.ErrReported, "broken: raft/log/journal at byte", "nothing is lost")
	wantLog(t, dir, "repair --accept-loss", nil, "done: restored", "passes the check")

	before := must.Get(datadir.ReadMetadata(dir)).Image
	must.OK(t, os.RemoveAll(filepath.Join(dir, "raft")))
	wantLog(t, dir, "repair", cli.ErrReported, "would rebuild the metadata of 2 topic(s)", "not restored: users")
	wantLog(t, dir, "repair --accept-loss", nil, "not restored: all dynamic settings", "passes the check")
	m := must.Get(datadir.ReadMetadata(dir)).Image
	if m.ClusterID != before.ClusterID || m.PartitionCount() != 3 || m.NextProducerID < before.NextProducerID ||
		m.TopicConfig("compacted")["retention.ms"] != "-1" {
		t.Errorf("the metadata is %+v", m)
	}
	rules := acl.Compile(m.SortedACLs(), acl.Options{AllowIfNone: true})
	for kind := kmsg.ACLResourceTypeTopic; kind <= kmsg.ACLResourceTypeUser; kind++ {
		if rules.Operations(acl.Client{Principal: "User:anyone"}, kind, acl.ClusterName) != 0 {
			t.Errorf("everyone may use a %v", kind)
		}
	}
	b, _ := testcluster.StartBroker(t, dir)
	c := testcluster.Client(t, b, kgo.ConsumeTopics("orders"))
	testcluster.ProduceN(t, c, "orders", 10, 1)
	if last := testcluster.ConsumeN(t, c, 11)[10]; last.Offset != 10 {
		t.Errorf("the next record has offset %d", last.Offset)
	}
}

func TestLogRepairNeverRebuildsTheMetadataOfAClustersNode(t *testing.T) {
	dir := twoStopped(t)[0]
	for _, name := range []string{"peers", "log/journal", "log/journal.copy"} {
		must.OK(t, os.Truncate(filepath.Join(dir, "raft", name), 10))
	}
	wantLog(t, dir, "repair --accept-loss", nil, "broken: raft/peers", "gets it from the other nodes", "passes the check")
}

func TestLogCheckNotesOffsetsAndEpochsThatTheMetadataDoesNotExplain(t *testing.T) {
	dir := stoppedStandalone(t)
	if out := wantLog(t, dir, "check", nil, "nothing is broken"); strings.Contains(out, "note:") {
		t.Error(out)
	}
	e := must.Get(engine.Open(engine.Options{Dir: dir, NodeID: must.Get(connect.ReadIdentity(dir)).NodeID, CommitBytesMax: 256 << 10, RingBytes: 2 << 20, Warn: t.Logf}))
	for _, l := range e.Logs() {
		must.OK(t, l.AppendAt(l.AppendedEnd(), batch.BuildEmpty(138, 139, 65536), 0))
	}
	must.OK(t, e.Close(t.Context()))
	out := wantLog(t, dir, "check", nil, "(orders-0): no batch has offsets 10 to 137", "(orders-0): the log has leader epoch 65536")
	if strings.Contains(out, "(compacted-0): no batch") {
		t.Error(out)
	}
}
