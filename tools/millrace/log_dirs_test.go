package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"millrace/engine/format"
	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/command/connect"
)

// twoLogDirs makes the directories of one node, each with the records of logDir.
func twoLogDirs(t *testing.T) (home, other string) {
	t.Helper()
	home, other = logDir(t), logDir(t)
	table := format.Table{Format: format.TableVersion}
	var homeID format.ID
	for _, dir := range []string{home, other} {
		m, err := connect.ReadIdentity(dir)
		if err != nil {
			t.Fatal(err)
		}
		m.Features, m.Home = m.Features|format.SeveralDirs, homeID
		putFile(t, filepath.Join(dir, format.MetaName), m.Encode())
		putFile(t, filepath.Join(dir, format.MetaCopyName), m.Encode())
		table.Dirs = append(table.Dirs, format.TableDir{ID: m.DirectoryID, Path: dir, State: format.DirInUse})
		homeID = table.Dirs[0].ID
	}
	putFile(t, filepath.Join(home, format.TableName), table.Encode())
	return home, other
}

func putFile(t *testing.T, path string, content []byte) {
	t.Helper()
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
}

// corruptFifthRecord changes a byte in the segment of a logDir.
func corruptFifthRecord(t *testing.T, dir string) {
	t.Helper()
	segments, err := filepath.Glob(filepath.Join(dir, format.LogsName, "*", "*.log"))
	if err != nil || len(segments) != 1 {
		t.Fatal(segments, err)
	}
	b, err := os.ReadFile(segments[0])
	if err != nil {
		t.Fatal(err)
	}
	b[bytes.Index(b, []byte("eeee"))] = 'x'
	putFile(t, segments[0], b)
}

func TestLogCheckCoversEachDirectory(t *testing.T) {
	home, other := twoLogDirs(t)
	corruptFifthRecord(t, other)
	file := filepath.Join(t.TempDir(), "server.properties")
	putFile(t, file, []byte("log.dirs="+other+", "+home+", "+t.TempDir()+"\n"))
	for _, flags := range [][]string{{"--data-dir", other, "--data-dir", home}, {"--data-dir", home + "," + other}, {"--config", file}} {
		out, err := runLog(t, append([]string{"check"}, flags...)...)
		first, second, _ := strings.Cut(out, "== "+other+"\n")
		if !errors.Is(err, cli.ErrReported) || !strings.Contains(first, "nothing is broken") || !strings.Contains(second, "damaged: events-0") {
			t.Errorf("%v: %v\n%s", flags, err, out)
		}
	}

	out, _ := runLog(t, "check", "--json", "--data-dir", home, "--data-dir", other)
	results := json.NewDecoder(strings.NewReader(out))
	for _, dir := range []string{home, other} {
		var r struct {
			Dir      string
			Problems []any
		}
		if err := results.Decode(&r); err != nil || r.Dir != dir || (len(r.Problems) > 0) != (dir == other) {
			t.Errorf("%s: %v in\n%s", dir, err, out)
		}
	}

	if out, err := runLog(t, "check", "--data-dir", home); err != nil || !strings.Contains(out, "another data directory, last seen at "+other) {
		t.Errorf("the home alone: %v\n%s", err, out)
	}
	if err := errors.Join(os.RemoveAll(other), os.Mkdir(other, 0o700)); err != nil {
		t.Fatal(err)
	}
	out, err := runLog(t, "check", "--data-dir", other, "--data-dir", home)
	if exitCode(err) != exitUsage || !strings.Contains(err.Error(), other+" has no data directory") || !strings.Contains(out, "nothing is broken") {
		t.Errorf("a missing mount: %v\n%s", err, out)
	}
}

func TestLogRepairAsksTheHomeForOtherReplicas(t *testing.T) {
	home, other := twoLogDirs(t)
	corruptFifthRecord(t, other)
	if out, err := runLog(t, "repair", "--data-dir", other, "--accept-loss"); exitCode(err) != exitUsage || !strings.Contains(err.Error(), "name the home") {
		t.Errorf("without the home: %v\n%s", err, out)
	}
	const keeps, truncates = "of events-0 again, without what is damaged\nno records are lost", "ended events-0 at offset 4"
	for _, flags := range [][]string{{"--only-copy"}, {"--data-dir", home}} {
		if out, err := runLog(t, append([]string{"repair", "--data-dir", other}, flags...)...); !errors.Is(err, cli.ErrReported) || !strings.Contains(out, keeps) {
			t.Errorf("%v: %v\n%s", flags, err, out)
		}
	}

	putFile(t, filepath.Join(home, "registration"), nil) // of a cluster whose metadata is lost
	if out, err := runLog(t, "repair", "--data-dir", other, "--data-dir", home, "--accept-loss", "--truncate"); err != nil || !strings.Contains(out, truncates) {
		t.Errorf("in a cluster: %v\n%s", err, out)
	}
	if m, err := connect.ReadIdentity(other); err != nil || m.Home == (format.ID{}) || m.Features&format.SeveralDirs == 0 {
		t.Errorf("the repaired directory has forgotten its home: %+v, %v", m, err)
	}
}

func TestLogCommandsTakeAPathWithACommaButNoSecondBroker(t *testing.T) {
	first, last := logDir(t), filepath.Join(t.TempDir(), "a,b")
	if err := os.Rename(logDir(t), last); err != nil {
		t.Fatal(err)
	}
	if out, err := runLog(t, "check", "--data-dir", last); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
	if out, err := runLog(t, "check", "--data-dir", first, "--data-dir", last); err == nil || !strings.Contains(err.Error(), "only the directories of this broker") {
		t.Errorf("%v\n%s", err, out)
	}
}
