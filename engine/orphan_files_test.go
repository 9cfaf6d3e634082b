package engine

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"millrace/engine/format"
)

func TestFilesOfDroppedLogsAreDeletedAfterACrash(t *testing.T) {
	s := newCompactionSim(t, 1)
	s.fill([][]byte{one(0, "a", "1")}, [][]byte{one(0, "b", "1")})
	kept, err := s.e.CreateLogs([]LogSpec{{TopicID: TopicID{1}, Topic: "kept"}})
	if err != nil {
		t.Fatal(err)
	}
	dir := s.l.stable.Dir()
	if err := s.e.DropLogs([]*Log{s.l}); err != nil {
		t.Fatal(err)
	}
	// The checkpoint with the drop becomes durable, the unlinks do not happen.
	w := s.e.shards[0].checkpointer
	if _, err := w.cover([]*Log{s.l}); err != nil {
		t.Fatal(err)
	}
	s.disk.Kill()
	s.e.release()
	foreign := filepath.Join("/data", format.LogsName, "notes.txt")
	if _, err := s.disk.OpenFile(foreign, os.O_CREATE|os.O_RDWR, 0o644); err != nil {
		t.Fatal(err)
	}
	e, err := Open(s.o)
	if err != nil {
		t.Fatal(err)
	}
	if logs := e.Logs(); len(logs) != 1 || logs[0].ID() != kept[0].ID() {
		t.Fatalf("recovered %v", logs)
	}
	if _, err := s.disk.Stat(dir); err != nil {
		t.Fatalf("nothing to delete: %v", err)
	}
	e.deleteOrphanFiles(func() bool { return true })
	if _, err := s.disk.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
		t.Fatalf("the folder is still there: %v", err)
	}
	if _, err := s.disk.Stat(foreign); err != nil {
		t.Fatalf("a file that is not ours was deleted: %v", err)
	}
}

// TestReplicaThatCameBackIsNotHiddenByTheOneBefore: the checkpoint has the log that a partition has now; the WAL still brings
// the one that was dropped before, and its Drop.
func TestReplicaThatCameBackIsNotHiddenByTheOneBefore(t *testing.T) {
	s := newCompactionSim(t, 1)
	first, again := s.l, LogSpec{TopicID: s.l.TopicID(), Topic: s.l.Topic(), Partition: s.l.Partition()}
	if err := s.e.DropLogs([]*Log{first}); err != nil {
		t.Fatal(err)
	}
	now, err := s.e.CreateLogs([]LogSpec{again})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.e.shards[0].checkpointer.cover(now); err != nil {
		t.Fatal(err)
	}
	s.disk.Kill()
	s.e.release()
	e, err := Open(s.o)
	if err != nil {
		t.Fatal(err)
	}
	if l := e.Log(again.TopicID, again.Partition); l == nil || l.ID() != now[0].ID() {
		t.Fatalf("log %d was there, now it is %v", now[0].ID(), l)
	}
}

func TestSegmentNamesParse(t *testing.T) {
	want := format.SegmentID{Base: 1 << 40, Generation: 3<<format.GenerationBits | 7}
	for _, kind := range []string{"log", "index"} {
		name := format.SegmentFile(want.Base, want.Generation, kind)
		if id, ok := format.ParseSegmentFile(name); !ok || id != want {
			t.Errorf("%s: %+v, %v", name, id, ok)
		}
	}
	for _, name := range []string{"", ".log", "1.log", "1.2.txt", "x.2.log", "-1.2.log", "1.-2.log", "1.2.log.tmp"} {
		if id, ok := format.ParseSegmentFile(name); ok {
			t.Errorf("%q: %+v", name, id)
		}
	}
}
