package main

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"millrace/engine"
	"millrace/engine/batch"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
)

// overwriteWAL uses every WAL file of a data directory again, so that only the segments have its records.
func overwriteWAL(t *testing.T, dir string) {
	t.Helper()
	e := must.Get(engine.Open(engine.Options{
		Dir: dir, CommitBytesMax: 256 << 10, RingBytes: 2 << 20, WALFileBytes: 1 << 20, WALBytes: 4 << 20, DiskReserveBytes: 1, Warn: t.Logf,
	}))
	e.Start()
	logs := must.Get(e.CreateLogs([]engine.LogSpec{{TopicID: engine.TopicID{9}, Topic: "filler"}}))
	b := batch.NewBuilder(0, 0)
	b.Append(0, nil, make([]byte, 10<<10), nil)
	raw := b.Build()
	for range 600 {
		eventually.NoError(t, "append", func() error {
			_, err := logs[0].Append(engine.AppendRequest{Batch: raw, Header: must.Get(batch.ParseHeader(raw))})
			return err
		})
	}
	must.OK(t, errors.Join(e.DropLogs(logs), e.Close(t.Context())))
}

func TestLogRepairTakesADamagedBatchFromTheWAL(t *testing.T) {
	dir := logDir(t)
	hurtSegment(t, dir)
	wantLog(t, dir, "repair --accept-loss", nil, "broken: logs/events-0.1/", "no records are lost", "passes the check")
	wantLog(t, dir, "dump --topic events --records --from 4", nil, `"key" = "eeee`)
}

// closedOutput is a terminal whose connection has ended.
type closedOutput struct{}

func (closedOutput) Write([]byte) (int, error) { return 0, io.ErrClosedPipe }

func TestLogRepairNamesLossesUntilItHasPrintedThem(t *testing.T) {
	dir, _ := twoDamagedLogs(t)
	root := newRootCommand()
	root.SetArgs([]string{"log", "repair", "--data-dir", dir, "--accept-loss"})
	root.SetOut(closedOutput{})
	if err := root.ExecuteContext(t.Context()); !errors.Is(err, io.ErrClosedPipe) {
		t.Fatalf("the repair returns %v", err)
	}
	wantLog(t, dir, "check", nil, "a repair was interrupted")
	for _, command := range []string{"repair", "repair --accept-loss"} {
		wantLog(t, dir, command, nil, "an earlier repair was interrupted", "lost: a-0: offset 4", "lost: b-0: offset 4", "nothing is broken")
	}
	if out := must.Get(runLog(t, "repair", "--data-dir", dir)); out != "nothing is broken\n" {
		t.Errorf("after its report the repair prints:\n%s", out)
	}
}

// twoDamagedLogs makes a data directory with the topics a and b, whose fifth records are damaged, and returns the segment of b.
func twoDamagedLogs(t *testing.T) (dir, segment string) {
	t.Helper()
	dir = t.TempDir()
	e := must.Get(engine.Open(engine.Options{
		Dir: dir, CommitBytesMax: 256 << 10, RingBytes: 2 << 20, WALFileBytes: 1 << 20, WALBytes: 4 << 20, DiskReserveBytes: 1, Warn: t.Logf,
	}))
	e.Start()
	for _, l := range must.Get(e.CreateLogs([]engine.LogSpec{{TopicID: engine.TopicID{1}, Topic: "a"}, {TopicID: engine.TopicID{2}, Topic: "b"}})) {
		for range 10 {
			b := batch.NewBuilder(0, 0)
			b.Append(0, nil, make([]byte, 1000), nil)
			raw := b.Build()
			must.Get(l.Append(engine.AppendRequest{Batch: raw, Header: must.Get(batch.ParseHeader(raw))}))
		}
	}
	must.OK(t, e.Close(context.Background()))
	overwriteWAL(t, dir)
	for _, segment = range must.Get(filepath.Glob(filepath.Join(dir, "logs/*/*.log"))) {
		content := must.Get(os.ReadFile(segment))
		content[5000] ^= 1
		putFile(t, segment, content)
	}
	return dir, segment
}

func TestLogRepairTouchesOnlyTheNamedPartitions(t *testing.T) {
	for _, flags := range []string{"", "--only-copy", "--truncate"} {
		dir, segment := twoDamagedLogs(t)
		if flags != "" {
			putFile(t, filepath.Join(dir, "registration"), nil) // of a cluster whose metadata is lost
		}
		before := string(must.Get(os.ReadFile(segment)))
		wantLog(t, dir, "repair --accept-loss a:0 "+flags, nil, "lost: a-0: offset", "left: b-0: offset 4 (1 record)")
		if string(must.Get(os.ReadFile(segment))) != before {
			t.Errorf("with %q the segment of b has changed", flags)
		}
	}
}

func TestLogRepairRefusesALossInAnUnnamedPartition(t *testing.T) {
	dir, segment := twoDamagedLogs(t)
	must.OK(t, os.Remove(segment)) // a log cannot stay without its active segment
	if out, err := runLog(t, "repair", "--data-dir", dir, "--accept-loss", "a:0"); err == nil || !strings.Contains(err.Error(), "naming a:0 b:0") {
		t.Errorf("%v\n%s", err, out)
	}
	for _, bad := range []string{"a", "a:", ":0", "a:-1", dir} {
		if _, err := runLog(t, "repair", "--data-dir", dir, "--accept-loss", bad); err == nil || !strings.Contains(err.Error(), "not of the form") {
			t.Errorf("%s: %v", bad, err)
		}
	}
	wantLog(t, dir, "repair --accept-loss a:0 b:0", nil, "lost: a-0: offset 4", "lost: b-0", "passes the check")
}

func TestBareOnlyCopyWarnsOfOtherReplicasFirst(t *testing.T) {
	dir, _ := twoDamagedLogs(t)
	putFile(t, filepath.Join(dir, "registration"), nil)
	out, err := runLog(t, "repair", "--data-dir", dir, "--accept-loss", "--only-copy")
	if err != nil || !strings.HasPrefix(out, "warning: --only-copy without names also gives up the damaged records of a:0 b:0") || !strings.Contains(out, "lost: b-0") {
		t.Errorf("%v\n%s", err, out)
	}
}
