package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"millrace/engine"
	"millrace/engine/batch"
	"millrace/engine/format"
	"millrace/engine/offline"
	"millrace/internal/testkit/must"
	"millrace/tools/millrace/admin"
	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/command/datadir"
)

// logDir makes a data directory with one topic: ten records in a segment and in the WAL.
func logDir(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	e, err := engine.Open(engine.Options{
		Dir: dir, CommitBytesMax: 256 << 10, RingBytes: 2 << 20, WALFileBytes: 1 << 20, WALBytes: 4 << 20, DiskReserveBytes: 1, Warn: t.Logf,
	})
	if err != nil {
		t.Fatal(err)
	}
	e.Start()
	logs, err := e.CreateLogs([]engine.LogSpec{{TopicID: engine.TopicID{1}, Topic: "events"}})
	if err != nil {
		t.Fatal(err)
	}
	for i := range 10 {
		b := batch.NewBuilder(0, 0)
		b.Append(int64(i), []byte("key"), []byte(strings.Repeat(string(rune('a'+i)), 1000)), nil)
		raw := b.Build()
		h, err := batch.ParseHeader(raw)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := logs[0].Append(engine.AppendRequest{Batch: raw, Header: h}); err != nil {
			t.Fatal(err)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	if err := e.Close(ctx); err != nil {
		t.Fatal(err)
	}
	return dir
}

func runLog(t *testing.T, args ...string) (string, error) {
	t.Helper()
	var out bytes.Buffer
	root := newRootCommand()
	root.SetArgs(append([]string{"log"}, args...))
	root.SetOut(&out)
	root.SetErr(&out)
	err := root.ExecuteContext(t.Context())
	return out.String(), err
}

func TestLogDumpShowsRecordsAndWAL(t *testing.T) {
	dir := logDir(t)
	out, err := runLog(t, "dump", "--data-dir", dir, "--topic", "events", "--records", "--wal", "--from", "4")
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"log 1 events-0", "offsets 9 to 9", `"key" = "eeee`, "append events-0", "mark: "} {
		if !strings.Contains(out, want) {
			t.Errorf("no %q in\n%s", want, out)
		}
	}
	if strings.Contains(out, `"dddd`) {
		t.Error("prints what is below --from")
	}
	if out, err = runLog(t, "dump", "--data-dir", dir, "--records", "--wal", "--json"); err != nil {
		t.Fatal(err)
	}
	kinds := make(map[string]int)
	for line := range strings.Lines(out) {
		var v struct {
			Kind string `json:"kind"`
		}
		if err := json.Unmarshal([]byte(line), &v); err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		kinds[v.Kind]++
	}
	if kinds["record"] != 20 || kinds["segment"] != 1 || kinds["directory"] != 1 || kinds["commit"] == 0 {
		t.Errorf("printed %v", kinds)
	}
}

// hurtSegment damages one record of the only segment.
func hurtSegment(t *testing.T, dir string) {
	t.Helper()
	segments, err := filepath.Glob(filepath.Join(dir, "logs/*/*.log"))
	if err != nil || len(segments) != 1 {
		t.Fatal(segments, err)
	}
	f, err := os.OpenFile(segments[0], os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt([]byte{0xff}, 5000); err != nil {
		t.Fatal(err)
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
}

func TestLogCheckKnowsTheSocketOfAKilledBroker(t *testing.T) {
	dir := logDir(t)
	must.OK(t, syscall.Mknod(filepath.Join(dir, admin.SocketName), syscall.S_IFSOCK|0o600, 0))
	if out, err := runLog(t, "check", "--data-dir", dir); err != nil || strings.Contains(out, admin.SocketName) {
		t.Errorf("%v\n%s", err, out)
	}
}

func TestLogCheckAndRepairSayWhatIsBrokenAndLost(t *testing.T) {
	dir := logDir(t)
	out, err := runLog(t, "check", "--data-dir", dir)
	if err != nil || !strings.Contains(out, "nothing is broken") {
		t.Fatalf("%v\n%s", err, out)
	}
	overwriteWAL(t, dir)
	hurtSegment(t, dir)
	if out, err = runLog(t, "check", "--data-dir", dir); !errors.Is(err, cli.ErrReported) || !strings.Contains(out, "broken: logs/events-0.1/") || !strings.Contains(out, "damaged: events-0, offset 4 (1 record)") {
		t.Errorf("%v\n%s", err, out)
	}
	if out, err = runLog(t, "repair", "--data-dir", dir); !errors.Is(err, cli.ErrReported) || !strings.Contains(out, "of events-0 again, without what is damaged") || !strings.Contains(out, "lost: events-0: offset 4 (1 record); the log goes on behind") {
		t.Errorf("%v\n%s", err, out)
	}
	if out, err = runLog(t, "repair", "--data-dir", dir, "--accept-loss"); err != nil || !strings.Contains(out, "lost: events-0: offset 4 (1 record); the log goes on behind") || !strings.Contains(out, "passes the check") {
		t.Errorf("%v\n%s", err, out)
	}
	if out, err = runLog(t, "check", "--data-dir", dir); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

// TestLogRepairOfTheOnlyCopyKeepsWhatFollows: in a cluster others are taken to have it, and the operator may know better.
func TestLogRepairOfTheOnlyCopyKeepsWhatFollows(t *testing.T) {
	dir := logDir(t)
	overwriteWAL(t, dir)
	hurtSegment(t, dir)
	if err := os.WriteFile(filepath.Join(dir, "registration"), nil, 0o644); err != nil { // of a cluster whose metadata is lost
		t.Fatal(err)
	}
	wantLog(t, dir, "repair --accept-loss", nil, "left: events-0: offset 4 (1 record)", "millrace cluster verify")
	putFile(t, filepath.Join(dir, "meta"), nil) // the segment also stays if there is something else to repair
	wantLog(t, dir, "repair --accept-loss", nil, "wrote meta again", "left: events-0: offset 4 (1 record)")
	out, err := runLog(t, "repair", "--data-dir", dir, "--truncate")
	if !errors.Is(err, cli.ErrReported) || !strings.Contains(out, "the log ends at 4 until others send it the rest") || !strings.Contains(out, "--only-copy") {
		t.Errorf("%v\n%s", err, out)
	}
	out, err = runLog(t, "repair", "--data-dir", dir, "--accept-loss", "--only-copy")
	if err != nil || !strings.Contains(out, "lost: events-0: offset 4 (1 record); the log goes on behind") {
		t.Errorf("%v\n%s", err, out)
	}
}

// TestLogRepairBringsMetaBack: from its copy, or for the node that the operator names.
func TestLogRepairBringsMetaBack(t *testing.T) {
	dir := logDir(t)
	if err := os.WriteFile(filepath.Join(dir, "meta"), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	if out, err := runLog(t, "check", "--data-dir", dir); !errors.Is(err, cli.ErrReported) || !strings.Contains(out, "broken: meta: ") || !strings.Contains(out, "1 logs") {
		t.Errorf("%v\n%s", err, out)
	}
	if out, err := runLog(t, "repair", "--data-dir", dir); !errors.Is(err, cli.ErrReported) || !strings.Contains(out, "would write meta again") || !strings.Contains(out, "no records are lost") {
		t.Errorf("%v\n%s", err, out)
	}
	if out, err := runLog(t, "repair", "--data-dir", dir, "--accept-loss"); err != nil || !strings.Contains(out, "passes the check") {
		t.Errorf("%v\n%s", err, out)
	}
	for _, name := range []string{"meta", "meta.copy"} {
		if err := os.Remove(filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	if out, err := runLog(t, "repair", "--data-dir", dir, "--accept-loss"); err == nil || !strings.Contains(err.Error(), "--node-id") || strings.Contains(out, "done: ") {
		t.Errorf("%v\n%s", err, out)
	}
	if out, err := runLog(t, "repair", "--data-dir", dir, "--accept-loss", "--node-id", "7"); err != nil || !strings.Contains(out, "passes the check") {
		t.Errorf("%v\n%s", err, out)
	}
	m, release, err := offline.Hold(nil, dir)
	if err != nil {
		t.Fatal(err)
	}
	defer release()
	if m.NodeID != 7 {
		t.Errorf("it belongs to node %d", m.NodeID)
	}
}

func TestLogCommandsRefuseADirectoryInUse(t *testing.T) {
	dir := logDir(t)
	e, err := engine.Open(engine.Options{Dir: dir, Warn: t.Logf})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = e.Close(context.Background()) }()
	for _, command := range [][]string{{"dump"}, {"check"}, {"repair", "--accept-loss"}} {
		_, err := runLog(t, append(command, "--data-dir", dir)...)
		var cannot *datadir.CannotRun
		if !errors.As(err, &cannot) || !errors.Is(err, offline.ErrInUse) {
			t.Errorf("%v: %v", command, err)
		}
	}
	var cannot *datadir.CannotRun
	if _, err := runLog(t, "check", "--data-dir", t.TempDir()); !errors.As(err, &cannot) {
		t.Errorf("an empty folder: %v", err)
	}
}

func TestRepairReportsEveryStepToItsEnd(t *testing.T) {
	dir := logDir(t)
	hurtSegment(t, dir)
	var steps []string
	percent := map[string]int64{}
	_, err := offline.Repair(t.Context(), offline.RepairOptions{
		Dir: dir,
		Recover: func(ctx context.Context, m format.Meta) error {
			return datadir.RecoverLogs(ctx, engine.Options{Dir: dir, NodeID: m.NodeID, ClusterID: m.ClusterID, Warn: t.Logf})
		},
		Progress: func(step string, done, total int64) {
			if done == 0 {
				steps = append(steps, step)
			}
			percent[step] = 100 * done / max(total, 1)
		},
	}, true)
	if err != nil {
		t.Fatal(err)
	}
	for _, step := range []string{"checking the WAL of shard 0", "checking segments", "checking segments, pass 3 of 3"} {
		if percent[step] != 100 {
			t.Errorf("%s ended at %d%%", step, percent[step])
		}
	}
	if all := strings.Join(steps, "\n"); !strings.Contains(all, "rewriting ") || !strings.Contains(all, "replaying the WAL") {
		t.Errorf("the steps are\n%s", all)
	}
}
