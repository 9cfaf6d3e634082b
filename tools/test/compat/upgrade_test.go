package compat

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
)

// upgradeSettings make the records of a tiered topic leave the brokers within seconds.
const upgradeSettings = `millrace.tier.upload.ms=1000
remote.log.manager.task.interval.ms=200
log.retention.check.interval.ms=500
group.initial.rebalance.delay.ms=0
`

// A cluster of the previous release has three disks on each node, a tiered topic and a mirror. While clients write and read, it is
// upgraded node by node, crashes, goes back, is upgraded again and is finalized. Then a topic gets write caching.
func TestUpgradeFromThePreviousRelease(t *testing.T) {
	previous, current := previousRelease(t), binary(t)
	u := startUpgradeRun(t, previous)
	u.roll(current)
	u.crashInto(previous)
	u.roll(current)
	before := u.level()
	u.through("finalize", func() { t.Log(u.command("cluster", "finalize")) })
	if u.level() > before {
		u.refuses(previous, current)
	} else {
		u.roll(previous) // without a new level, the way back stays open
	}
	u.crashInto(current)
	u.through("write caching", func() {
		millrace(t, "config", "set", "topic:written", "write.caching=true", "--bootstrap-servers", u.addr)
	})
	u.verify()
}

// A node does not start beside a release before the previous one. The other nodes go on serving, and its old binary starts again. Then
// the whole cluster is stopped and upgraded.
func TestUpgradeFromAnOlderRelease(t *testing.T) {
	older, current := os.Getenv("TEST_OLDER_RELEASE"), binary(t)
	if older == "" {
		t.Skip("TEST_OLDER_RELEASE names no binary of the release before the previous one; make upgrade-test builds one and runs this test")
	}
	u := startUpgradeRun(t, older)
	for i, end := range []func(*server){(*server).stop, (*server).kill} {
		u.through("a refused upgrade", func() {
			n := u.nodes[i+1]
			end(n)
			out, err := Try(t.Context(), patience, nil, "", current, n.process.Command[1:]...)
			if _, exited := errors.AsType[*exec.ExitError](err); !exited || !strings.Contains(out, "release by release, or with the whole cluster stopped") {
				t.Fatalf("this release ended with %v:\n%s", err, out)
			}
			t.Logf("%v: %s", err, tail([]byte(out), 900))
			u.written.progress()
			n.start()
		})
	}
	use(t, current)
	u.restartAll("an upgrade of the stopped cluster", (*server).stop)
	u.through("finalize", func() { t.Log(u.command("cluster", "finalize")) })
	u.verify()
}

// previousRelease returns the path of that release's binary, or skips the test.
func previousRelease(t *testing.T) string {
	path := os.Getenv("TEST_PREVIOUS_RELEASE")
	if path == "" {
		t.Skip("TEST_PREVIOUS_RELEASE names no binary of the previous release; make upgrade-test builds one and runs this test")
	}
	return path
}

// upgradeRun is the cluster and its clients.
type upgradeRun struct {
	*target
	source string

	written, mirrored, atSource *load // mirrored is forwarded to the source
	large, tiered               *load
	transactions                *kgo.Client
	committed                   []string // the values of committed transactions
	steps                       int

	mu       sync.Mutex
	consumed map[string]bool // the values that the group has read
}

// use selects the binary of the nodes that start from now on, and of the commands.
func use(t *testing.T, binary string) { t.Setenv("MILLRACE_BIN", binary) }

func startUpgradeRun(t *testing.T, binary string) *upgradeRun {
	use(t, binary)
	settings := filepath.Join(t.TempDir(), "server.properties")
	must.OK(t, os.WriteFile(settings, []byte(upgradeSettings), 0o600))
	nodes := newCluster(t, "--wal-bytes", "384MiB", "--config", settings, "--tier", "file://"+t.TempDir(),
		"--data-dir", ownFolder+"/second", "--data-dir", ownFolder+"/third")
	u := &upgradeRun{target: newTarget(t, nodes...), source: Broker(t, smallNode...), consumed: map[string]bool{}}

	for _, topic := range []string{"written", "large", "transactions"} {
		millrace(t, "topic", "create", topic, "--partitions", "9", "--bootstrap-servers", u.addr)
	}
	millrace(t, "topic", "create", "tiered", "--partitions", "3", "--bootstrap-servers", u.addr,
		"--config", "remote.storage.enable=true", "--config", "segment.bytes=65536", "--config", "local.retention.bytes=1")
	millrace(t, "topic", "create", "mirrored", "--partitions", "6", "--bootstrap-servers", u.source)
	u.run("start", "--from", u.source, "--forward")

	plain := kgo.ProducerBatchCompression(kgo.NoCompression())
	u.written = startLoad(t, u.addr, "written", "written")
	u.large = startPaddedLoad(t, u.addr, "large", "large", 40<<10, plain)
	u.tiered = startPaddedLoad(t, u.addr, "tiered", "tiered", 4<<10, plain)
	u.mirrored = startLoad(t, u.addr, "mirrored", "forwarded")
	u.atSource = startLoad(t, u.source, "mirrored", "direct")
	u.transactions = clientOf(t, u.addr, kgo.TransactionalID("upgrade"), kgo.DefaultProduceTopic("transactions"), kgo.TransactionTimeout(patience))
	u.startGroup()
	u.through("the start", func() {})
	return u
}

// command runs a command on the first node.
func (m *target) command(args ...string) string {
	m.t.Helper()
	return millrace(m.t, append(args, "--data-dir", filepath.Join(m.nodes[0].dir, "data"))...)
}

// level returns the metadata level that is in force.
func (m *target) level() int {
	var status struct{ Level int }
	must.OK(m.t, json.Unmarshal([]byte(m.command("cluster", "status", "--json")), &status))
	if status.Level == 0 {
		m.t.Fatal("the status names no metadata level")
	}
	return status.Level
}

func (u *upgradeRun) loads() []*load {
	return []*load{u.written, u.large, u.tiered, u.mirrored, u.atSource}
}

// startGroup starts a consumer group that reads the topic "written" and commits its offsets.
func (u *upgradeRun) startGroup() {
	client := clientOf(u.t, u.addr, kgo.ConsumerGroup("readers"), kgo.ConsumeTopics("written"))
	var running sync.WaitGroup
	u.t.Cleanup(running.Wait)
	running.Go(func() {
		for ctx := u.t.Context(); ctx.Err() == nil; {
			client.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
				u.mu.Lock()
				defer u.mu.Unlock()
				u.consumed[string(r.Value)] = true
			})
		}
	})
}

// roll restarts one node after the other with a binary, as the manual says.
func (u *upgradeRun) roll(binary string) {
	use(u.t, binary)
	for i, n := range u.nodes {
		u.through(fmt.Sprintf("node %d to %s", i+1, binary), func() {
			n.stop()
			n.start()
		})
	}
}

// crashInto kills all nodes, and starts them with a binary.
func (u *upgradeRun) crashInto(binary string) {
	use(u.t, binary)
	u.restartAll("a crash of all nodes, and "+binary, (*server).kill)
}

// restartAll ends all nodes before it starts any.
func (u *upgradeRun) restartAll(name string, end func(*server)) {
	u.through(name, func() {
		for _, step := range []func(*server){end, (*server).launch, (*server).await} {
			for _, n := range u.nodes {
				step(n)
			}
		}
	})
}

// refuses requires that the previous release does not start on a node of the finalized cluster, and leaves its data usable.
func (u *upgradeRun) refuses(previous, current string) {
	n := u.nodes[2]
	u.through("a refused downgrade", func() {
		n.stop()
		out, err := Try(u.t.Context(), patience, nil, "", previous, n.process.Command[1:]...)
		_, exited := errors.AsType[*exec.ExitError](err)
		if !exited || !strings.Contains(out, "too old for the cluster") && !strings.Contains(out, "written by a newer version") {
			u.t.Fatalf("the previous release ended with %v:\n%s", err, out)
		}
		u.t.Logf("%v: %s", err, tail([]byte(out), 300))
		use(u.t, current)
		n.start()
	})
}

// through does a step while a transaction is open, and then waits until everything works again. Every other transaction is aborted.
func (u *upgradeRun) through(name string, step func()) {
	t := u.t
	t.Log(name)
	u.steps++
	must.OK(t, u.transactions.BeginTransaction())
	values := u.writeInTransaction("before")
	step()
	inSync(t, u.nodes[0])
	values = append(values, u.writeInTransaction("after")...)
	commit := u.steps%2 == 0
	must.OK(t, u.transactions.EndTransaction(within(t, patience), kgo.TransactionEndTry(commit)))
	if commit {
		u.committed = append(u.committed, values...)
	}
	for _, l := range u.loads() {
		l.progress()
	}
	u.awaitTiering()
}

func (u *upgradeRun) writeInTransaction(when string) (values []string) {
	var all []*kgo.Record
	for i := range 30 {
		values = append(values, fmt.Sprintf("%s step %d, %d", when, u.steps, i))
		all = append(all, kgo.KeyStringRecord(values[i], values[i]))
	}
	must.OK(u.t, u.transactions.ProduceSync(within(u.t, patience), all...).FirstErr())
	return values
}

// tieredPartition is a part of the output of tier status.
type tieredPartition struct {
	Partition     int32
	End           int64
	LocalStart    int64 `json:"local_start"`
	HighWatermark int64 `json:"high_watermark"`
}

// awaitTiering waits until the records that the tiered topic has now are in the store only.
func (u *upgradeRun) awaitTiering() {
	var goals map[int32]int64
	eventually.Within(u.t, patience, "uploads and the local retention", func(context.Context) error {
		out, err := tryMillrace(u.t, "tier", "status", "--json", "--data-dir", filepath.Join(u.nodes[0].dir, "data"))
		var status struct{ Partitions []tieredPartition }
		if err == nil {
			err = json.Unmarshal([]byte(out), &status)
		}
		unknown := func(p tieredPartition) bool { return p.End <= 0 }
		if err = orElse(err, len(status.Partitions) == 3 && !slices.ContainsFunc(status.Partitions, unknown), "%s", out); err != nil {
			return err
		}
		if goals == nil {
			goals = map[int32]int64{}
			for _, p := range status.Partitions {
				goals[p.Partition] = p.HighWatermark
			}
		}
		behind := func(p tieredPartition) bool { return p.LocalStart < goals[p.Partition] }
		return orElse(nil, !slices.ContainsFunc(status.Partitions, behind), "the goals are %v: %s", goals, out)
	})
}

// verify ends the loads, switches the mirror, and reads everything back.
func (u *upgradeRun) verify() {
	t := u.t
	for _, l := range u.loads() {
		l.finish()
	}
	u.awaitCopy(u.source, "mirrored")
	sameRecords(t, u.source, u.addr, "mirrored")
	u.run("promote")
	verify(t, u.addr, u.mirrored, u.atSource)
	for _, l := range []*load{u.written, u.large, u.tiered} {
		verify(t, u.addr, l)
	}
	var visible []string
	for _, r := range records(t, u.addr, "transactions", kgo.ReadCommitted()) {
		visible = append(visible, string(r.Value))
	}
	if !slices.Equal(slices.Sorted(slices.Values(visible)), slices.Sorted(slices.Values(u.committed))) {
		t.Fatalf("the transactions have written %q, and not %q", visible, u.committed)
	}
	u.awaitGroup()
	u.command("tier", "check", "--deep")
	for _, n := range u.nodes {
		n.stop()
	}
	for _, n := range u.nodes {
		for _, disk := range []string{"data", "second", "third"} {
			millrace(t, "log", "check", "--data-dir", filepath.Join(n.dir, disk))
		}
	}
}

// awaitGroup waits until the group has read every record and has committed the ends.
func (u *upgradeRun) awaitGroup() {
	admin := kadm.NewClient(clientOf(u.t, u.addr))
	eventually.Within(u.t, patience, "the group's offsets", func(ctx context.Context) error {
		lags, err := admin.Lag(ctx, "readers")
		u.mu.Lock()
		defer u.mu.Unlock()
		lag := lags["readers"].Lag
		return orElse(err, !lag.IsEmpty() && lag.Total() == 0 && len(u.consumed) == len(u.written.acked),
			"the group has read %d of %d records, and its lag is %d", len(u.consumed), len(u.written.acked), lag.Total())
	})
}
