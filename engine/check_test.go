package engine

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"millrace/engine/batch"
	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/engine/offline"
	"millrace/internal/testkit/must"
)

// checkDir is a directory with three logs, and what is in them.
type checkDir struct {
	o       Options
	content map[string][][]byte // by topic-partition
}

func (d *checkDir) path(parts ...string) string {
	return filepath.Join(append([]string{d.o.Dir}, parts...)...)
}

// newCheckDir makes a directory: one log with several segments, one with a tail block only, one with a producer. In a
// clean one the checkpoint has everything, else only the first half and the WAL has the rest.
func newCheckDir(t *testing.T, clean bool) *checkDir {
	t.Helper()
	d := &checkDir{o: testOptions(t), content: make(map[string][][]byte)}
	e := mustOpen(t, d.o)
	long := mustCreate(t, e, "long", 1)[0]
	short := mustCreate(t, e, "short", 1)[0]
	idem := mustCreate(t, e, "idem", 1)[0]
	long.SetConfig(LogConfig{SegmentBytes: 24 << 10, IndexIntervalBytes: 1000})
	if err := idem.BeginEpoch(3); err != nil {
		t.Fatal(err)
	}
	fill := func(from, to int) {
		for i := from; i < to; i++ {
			raw, h := testBatch(3, strings.Repeat("v", 500+i), int64(1000*i))
			appendOne(t, long, raw, h)
			if i%4 == 0 {
				raw, h = testBatch(2, fmt.Sprint("short ", i), int64(i))
				appendOne(t, short, raw, h)
			}
			b := batch.NewBuilder(0, 3)
			b.SetProducer(77, 1, int32(i))
			b.Append(int64(i), []byte("k"), []byte("v"), nil)
			raw = b.Build()
			h, err := batch.ParseHeader(raw)
			if err != nil {
				t.Fatal(err)
			}
			appendIn(t, idem, 3, raw, h)
			if i%10 == 9 {
				awaitAck(t, long, long.AppendedEnd())
			}
		}
		for _, l := range []*Log{long, short, idem} {
			awaitAck(t, l, l.AppendedEnd())
		}
	}
	fill(0, 60)
	if !clean {
		if _, err := e.shards[0].checkpointer.round(^uint64(0)); err != nil {
			t.Fatal(err)
		}
		fill(60, 90)
	}
	for _, l := range []*Log{long, short, idem} {
		d.content[fmt.Sprintf("%s-%d", l.topic, l.partition)] = readAll(t, l, 0)
	}
	if clean {
		mustClose(t, e)
		return d
	}
	stop(t, e)
	return d
}

// flip changes one bit.
func flip(t *testing.T, path string, pos int64) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }()
	b := make([]byte, 1)
	if _, err := f.ReadAt(b, pos); err != nil {
		t.Fatal(err)
	}
	b[0] ^= 0x10
	if _, err := f.WriteAt(b, pos); err != nil {
		t.Fatal(err)
	}
}

// fingerprint is a hash over all names and bytes below dir.
func fingerprint(t *testing.T, dir string) [32]byte {
	t.Helper()
	h := sha256.New()
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := e.Info()
		if err != nil {
			return err
		}
		fmt.Fprintln(h, path, info.Size(), info.ModTime().UnixNano())
		if e.IsDir() {
			return nil
		}
		b, err := os.ReadFile(path)
		h.Write(b)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return [32]byte(h.Sum(nil))
}

func mustCheck(t *testing.T, d *checkDir) *offline.CheckReport {
	t.Helper()
	r, err := offline.Check(nil, d.o.Dir)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestCheckFindsNothingInACleanDirectory(t *testing.T) {
	t.Parallel()
	for _, clean := range []bool{true, false} {
		t.Run(fmt.Sprintf("clean=%v", clean), func(t *testing.T) {
			d := newCheckDir(t, clean)
			before := fingerprint(t, d.o.Dir)
			r := mustCheck(t, d)
			for _, p := range r.Problems {
				t.Errorf("%v", p)
			}
			if r.Commits == 0 || r.Segments < 5 || r.Batches < 60 || len(r.Logs) != 3 {
				t.Fatalf("looked at too little: %+v", r)
			}
			for _, l := range r.Logs {
				want := d.content[l.Name()]
				if last := want[len(want)-1]; l.End != mustHeader(t, last).NextOffset() || l.Start != 0 || l.LostTo != l.End {
					t.Errorf("%s: %+v", l.Name(), l)
				}
			}
			if rep, err := repairDir(context.Background(), d.o, true); err != nil || rep.After != nil || len(rep.Actions) != 0 {
				t.Errorf("repaired a clean directory: %+v, %v", rep, err)
			}
			if fingerprint(t, d.o.Dir) != before {
				t.Error("looking changed the directory")
			}
		})
	}
}

func mustHeader(t testing.TB, b []byte) *batch.Header {
	t.Helper()
	h, err := batch.ParseHeader(b)
	if err != nil {
		t.Fatal(err)
	}
	return &h
}

func TestCheckRefusesADirectoryInUse(t *testing.T) {
	o := testOptions(t)
	e := mustOpen(t, o)
	if _, err := offline.Check(nil, o.Dir); !errors.Is(err, offline.ErrInUse) {
		t.Errorf("got %v", err)
	}
	if _, err := repairDir(context.Background(), o, true); !errors.Is(err, offline.ErrInUse) {
		t.Errorf("got %v", err)
	}
	mustClose(t, e)
	if _, err := offline.Check(nil, o.Dir); err != nil {
		t.Error(err)
	}
	if _, err := offline.Check(nil, t.TempDir()); err == nil {
		t.Error("an empty folder passed for a data directory")
	}
}

// walCommits returns the newest used WAL file of shard 0, its commits, and where each row is.
func walCommits(t *testing.T, d *checkDir) (path string, commits []walCommit) {
	t.Helper()
	walOf(t, disk.OS(), d.o.Dir, func(file string, c *walCommit) {
		if file != path {
			path, commits = file, nil
		}
		commits = append(commits, *c)
	})
	return path, commits
}

// oneFile returns the i-th file that matches.
func oneFile(t *testing.T, d *checkDir, i int, pattern string) string {
	t.Helper()
	names, err := filepath.Glob(d.path(pattern))
	if err != nil || len(names) <= i {
		t.Fatalf("%s: %v, %v", pattern, names, err)
	}
	return names[i]
}

// damageKind is one way to hurt a directory.
type damageKind struct {
	name  string
	clean bool
	// hurt returns the file that check must name.
	hurt func(t *testing.T, d *checkDir) string
	// noLoss: everything is there after repair. Else the log named loses its end, or (all) any may.
	noLoss bool
	log    string
	note   bool // it is no problem, only a note
	shut   bool // the directory does not open, and the error names the way out
}

// middleCommit returns one after the checkpoint whose first row is a batch, and whose flush a later one declares.
func middleCommit(t *testing.T, d *checkDir) (string, walCommit) {
	path, commits := walCommits(t, d)
	for i := len(commits) - 2; i > 0; i-- {
		if c := commits[i]; c.Rows[0].Kind == format.RecordAppend && commits[len(commits)-1].Head.FlushedLSN >= c.Head.LSN {
			return path, c
		}
	}
	t.Fatal("no batch in the WAL")
	return "", walCommit{}
}

func damageKinds() []damageKind {
	inWAL := func(pos func(c *walCommit) int64) func(t *testing.T, d *checkDir) string {
		return func(t *testing.T, d *checkDir) string {
			path, c := middleCommit(t, d)
			flip(t, path, c.pos+pos(&c))
			return path
		}
	}
	replace := func(name string, content []byte) func(t *testing.T, d *checkDir) string {
		return func(t *testing.T, d *checkDir) string {
			if err := os.WriteFile(d.path(name), content, 0o644); err != nil {
				t.Fatal(err)
			}
			return d.path(name)
		}
	}
	remove := func(names ...string) func(t *testing.T, d *checkDir) string {
		return func(t *testing.T, d *checkDir) string {
			for _, name := range names {
				if err := os.Remove(d.path(name)); err != nil {
					t.Fatal(err)
				}
			}
			return d.path(names[0])
		}
	}
	other := format.Meta{Format: format.MetaVersion, DirectoryID: format.ID{1}, Incarnation: 1}
	return []damageKind{
		{name: "meta", noLoss: true, shut: true, hurt: func(t *testing.T, d *checkDir) string {
			flip(t, d.path(format.MetaName), 60)
			return d.path(format.MetaName)
		}},
		{name: "empty meta", noLoss: true, shut: true, hurt: replace(format.MetaName, nil)},
		{name: "missing meta", noLoss: true, shut: true, hurt: remove(format.MetaName)},
		{name: "meta of another directory", noLoss: true, hurt: func(t *testing.T, d *checkDir) string {
			path := replace(format.MetaName, other.Encode())(t, d)
			if _, err := Open(d.o); err == nil {
				t.Fatal("opened it")
			}
			return path // and the copy is what it was
		}},
		{name: "copy of meta", clean: true, noLoss: true, hurt: replace(format.MetaCopyName, []byte(format.MetaMagic))},
		{name: "missing copy of meta", clean: true, noLoss: true, note: true, hurt: remove(format.MetaCopyName)},
		{name: "missing meta and copy", noLoss: true, shut: true, hurt: remove(format.MetaName, format.MetaCopyName)},
		{name: "WAL file header", noLoss: true, hurt: func(t *testing.T, d *checkDir) string {
			path, _ := walCommits(t, d)
			flip(t, path, 30)
			return path
		}},
		{name: "second WAL file header", noLoss: true, hurt: func(t *testing.T, d *checkDir) string {
			path, _ := walCommits(t, d)
			info, err := os.Stat(path)
			if err != nil {
				t.Fatal(err)
			}
			flip(t, path, info.Size()-format.BlockSize+70)
			return path
		}},
		{name: "commit header", noLoss: true, hurt: inWAL(func(*walCommit) int64 { return 20 })},
		{name: "commit size", noLoss: true, hurt: inWAL(func(*walCommit) int64 { return 57 })},
		{name: "row", noLoss: true, hurt: inWAL(func(*walCommit) int64 { return format.CommitHeaderBytes + 9 })},
		{name: "trailer", noLoss: true, hurt: inWAL(func(c *walCommit) int64 { return int64(c.Head.Size) - 40 })},
		{name: "repeated row", noLoss: true, hurt: inWAL(func(c *walCommit) int64 { return int64(c.Head.TrailerPos) + 9 })},
		{name: "payload", log: "any", hurt: inWAL(func(c *walCommit) int64 { return int64(c.Rows[0].Pos+c.Rows[0].Length) - 1 })},
		{name: "batch base offset", log: "any", hurt: inWAL(func(c *walCommit) int64 { return int64(c.Rows[0].Pos) + 7 })},
		{name: "both directories", log: "all", hurt: func(t *testing.T, d *checkDir) string {
			path, c := middleCommit(t, d)
			flip(t, path, c.pos+format.CommitHeaderBytes+9)
			flip(t, path, c.pos+int64(c.Head.TrailerPos)+9)
			return path
		}},
		{name: "WAL file of impossible size", noLoss: true, hurt: func(t *testing.T, d *checkDir) string {
			path := d.path("shard-000", "wal-000099")
			if err := os.WriteFile(path, make([]byte, 5000), 0o644); err != nil {
				t.Fatal(err)
			}
			return path
		}},
		{name: "checkpoint with a copy", noLoss: true, hurt: remove("shard-000/checkpoint-00000001")},
		{name: "copy of the checkpoint", noLoss: true, hurt: replace(format.CheckpointCopyName(0), nil)},
		{name: "checkpoint head", noLoss: true, hurt: func(t *testing.T, d *checkDir) string {
			path := oneFile(t, d.withoutCopy(t), 0, "shard-000/checkpoint-*")
			flip(t, path, 30)
			return path
		}},
		{name: "first checkpoint frame", noLoss: true, hurt: func(t *testing.T, d *checkDir) string {
			path := oneFile(t, d.withoutCopy(t), 0, "shard-000/checkpoint-*")
			flip(t, path, format.CheckpointHeadBytes+20)
			return path
		}},
		{name: "segment batch", clean: true, log: "long-0", hurt: func(t *testing.T, d *checkDir) string {
			path := oneFile(t, d, 2, "logs/long-0.*/*.log")
			flip(t, path, 9000)
			return path
		}},
		{name: "active segment", clean: true, log: "long-0", hurt: func(t *testing.T, d *checkDir) string {
			names, err := filepath.Glob(d.path("logs/long-0.*/*.log"))
			if err != nil {
				t.Fatal(err)
			}
			flip(t, names[len(names)-1], 3000)
			return names[len(names)-1]
		}},
		{name: "segment batch with the WAL going on", log: "long-0", hurt: func(t *testing.T, d *checkDir) string {
			path := oneFile(t, d, 1, "logs/long-0.*/*.log")
			flip(t, path, 70)
			return path
		}},
		{name: "missing segment", clean: true, log: "long-0", hurt: func(t *testing.T, d *checkDir) string {
			path := oneFile(t, d, 2, "logs/long-0.*/*.log")
			if err := os.Remove(path); err != nil {
				t.Fatal(err)
			}
			return path
		}},
		{name: "missing first segment", clean: true, log: "long-0", hurt: func(t *testing.T, d *checkDir) string {
			path := oneFile(t, d, 0, "logs/long-0.*/*.log")
			if err := os.Remove(path); err != nil {
				t.Fatal(err)
			}
			return path
		}},
		{name: "truncated segment", clean: true, log: "long-0", hurt: func(t *testing.T, d *checkDir) string {
			path := oneFile(t, d, 1, "logs/long-0.*/*.log")
			if err := os.Truncate(path, 8192); err != nil {
				t.Fatal(err)
			}
			return path
		}},
		{name: "index", clean: true, noLoss: true, hurt: func(t *testing.T, d *checkDir) string {
			path := oneFile(t, d, 1, "logs/long-0.*/*.index")
			flip(t, path, 60)
			return path
		}},
		{name: "foreign file in the WAL's folder", clean: true, noLoss: true, hurt: func(t *testing.T, d *checkDir) string {
			path := d.path("shard-000", "notes.txt")
			if err := os.WriteFile(path, []byte("x"), 0o644); err != nil {
				t.Fatal(err)
			}
			return path
		}},
		{name: "foreign file in a log's folder", clean: true, noLoss: true, hurt: func(t *testing.T, d *checkDir) string {
			path := filepath.Join(filepath.Dir(oneFile(t, d, 0, "logs/long-0.*/*.log")), "00000.log.bak")
			if err := os.WriteFile(path, []byte("x"), 0o644); err != nil {
				t.Fatal(err)
			}
			return path
		}},
		{name: "foreign folder", clean: true, noLoss: true, hurt: func(t *testing.T, d *checkDir) string {
			path := d.path("logs", "other-0.99")
			if err := os.Mkdir(path, 0o755); err != nil {
				t.Fatal(err)
			}
			return path
		}},
		{name: "foreign file at the top", clean: true, noLoss: true, note: true, hurt: func(t *testing.T, d *checkDir) string {
			path := d.path("server.properties")
			if err := os.WriteFile(path, []byte("x"), 0o644); err != nil {
				t.Fatal(err)
			}
			return path
		}},
	}
}

// TestRepairServesEverythingBeforeTheDamage: for each kind of damage check names the file, and repair leaves a directory
// that opens, has everything that was not damaged, takes appends, and passes the check.
func TestRepairServesEverythingBeforeTheDamage(t *testing.T) {
	for _, k := range damageKinds() {
		t.Run(k.name, func(t *testing.T) {
			t.Parallel()
			d := newCheckDir(t, k.clean)
			file := k.hurt(t, d)
			rel, err := filepath.Rel(d.o.Dir, file)
			if err != nil {
				t.Fatal(err)
			}
			if k.shut {
				if _, err := Open(d.o); err == nil || !strings.Contains(err.Error(), "millrace log repair") {
					t.Fatalf("opened it: %v", err)
				}
			}
			before := fingerprint(t, d.o.Dir)
			r := mustCheck(t, d)
			list := r.Problems
			if k.note {
				list = r.Notes
			}
			found := false
			for _, p := range list {
				t.Logf("check: %v", p)
				found = found || p.File == rel
			}
			if !found {
				t.Fatalf("check does not name %s: %v, notes %v", rel, r.Problems, r.Notes)
			}
			if k.note {
				return
			}
			plan, err := repairWithoutSearch(context.Background(), d.o, false)
			if err != nil || plan.After != nil {
				t.Fatalf("plan: %+v, %v", plan, err)
			}
			if fingerprint(t, d.o.Dir) != before {
				t.Fatal("looking changed the directory")
			}
			if searched := must.Get(repairDir(t.Context(), d.o, false)); k.log == "long-0" && len(searched.Lost) > 0 {
				t.Errorf("the WAL has the batches of %v", searched.Lost)
			}
			rep, err := repairWithoutSearch(context.Background(), d.o, true)
			if rep != nil {
				for _, a := range rep.Actions {
					t.Logf("repair: %s", a)
				}
				for _, l := range rep.Lost {
					t.Logf("lost: %v (%s)", l, l.Reason)
				}
			}
			if err != nil {
				t.Fatal(err)
			}
			if k.noLoss != (len(rep.Lost) == 0) {
				t.Errorf("lost %v", rep.Lost)
			}
			for _, l := range rep.Lost {
				if k.log != "any" && k.log != "all" && l.Topic+"-0" != k.log {
					t.Errorf("%s lost something", l.Topic)
				}
			}
			d.verify(t, rep.Lost)
		})
	}
}

// TestRepairEndsAReplicaAtItsDamage: a follower fetches only what lies behind its end. With a hole in its middle it would pass for complete.
func TestRepairEndsAReplicaAtItsDamage(t *testing.T) {
	t.Parallel()
	d := newCheckDir(t, false)
	flip(t, oneFile(t, d, 1, "logs/long-0.*/*.log"), 9000)
	o := repairOptions(d.o)
	o.Replicated = func(id [16]byte, _ int32) bool { return string(id[:4]) == "long" }
	r, err := offline.Repair(context.Background(), o, true)
	if err != nil || len(r.Lost) != 1 || r.Lost[0].GoesOn || r.Lost[0].From == 0 {
		t.Fatalf("%+v, %v", r, err)
	}
	d.verify(t, r.Lost)
}

// TestStartOnAMissingSegmentKeepsTheWAL: who starts the broker once more before the repair loses nothing by that.
func TestStartOnAMissingSegmentKeepsTheWAL(t *testing.T) {
	t.Parallel()
	d := newCheckDir(t, false)
	if err := os.Remove(oneFile(t, d, 0, "logs/long-0.*/*.log")); err != nil {
		t.Fatal(err)
	}
	mustClose(t, mustOpen(t, d.o))
	r, err := repairWithoutSearch(context.Background(), d.o, true)
	if err != nil || len(r.Lost) != 1 || !r.Lost[0].GoesOn || r.Lost[0].From != 0 {
		t.Fatalf("%+v, %v", r, err)
	}
	d.verify(t, r.Lost)
}

// verify opens the directory: each log has all batches but those that are lost, and takes more. Then the check passes.
func (d *checkDir) verify(t *testing.T, lost []offline.LostRange) {
	t.Helper()
	e := mustOpen(t, d.o)
	if r := e.Recovery(); len(r.Quarantined) > 0 || len(r.Damage) > 0 {
		t.Errorf("still damaged: %+v", r)
	}
	for name, batches := range d.content {
		topic, _, _ := format.CutLast(name, "-")
		var id TopicID
		copy(id[:], topic)
		l := e.Log(id, 0)
		if l == nil {
			t.Errorf("%s is gone", name)
			continue
		}
		end, cut := mustHeader(t, batches[len(batches)-1]).NextOffset(), false
		for _, r := range lost {
			if r.LogID == l.ID() {
				if cut = true; !r.GoesOn {
					end = r.From
				}
			}
		}
		want := outside(t, bytes.Join(batches, nil), l.ID(), lost)
		got := outside(t, bytes.Join(readAll(t, l, l.LogStartOffset()), nil), l.ID(), lost)
		if !bytes.Equal(got, want) {
			t.Errorf("%s: %d bytes, %d should be left of %d batches", name, len(got), len(want), len(batches))
		}
		if l.AppendedEnd() != end {
			t.Errorf("%s ends at %d, not at %d", name, l.AppendedEnd(), end)
		}
		if r := e.Recovery(); cut && !slices.Contains(r.Repaired, l) {
			t.Errorf("%s: the opening does not say that it was repaired: %v", name, r.Repaired)
		}
		raw, h := testBatch(1, "after the repair", 1)
		if _, err := l.Append(AppendRequest{Batch: raw, Header: h, LeaderEpoch: 9}); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		awaitAck(t, l, l.AppendedEnd())
	}
	mustClose(t, e)
	for _, p := range mustCheck(t, d).Problems {
		t.Errorf("afterwards: %v", p)
	}
}

// outside are the batches of a log that have no offset in what it has lost.
func outside(t testing.TB, batches []byte, log uint64, lost []offline.LostRange) []byte {
	t.Helper()
	out := []byte{}
	for len(batches) > 0 {
		h, err := batch.ParseHeader(batches)
		if err != nil {
			t.Fatal(err)
		}
		if !slices.ContainsFunc(lost, func(r offline.LostRange) bool {
			return r.LogID == log && h.NextOffset() > r.From && (h.BaseOffset < r.To || !r.GoesOn)
		}) {
			out = append(out, batches[:h.Size()]...)
		}
		batches = batches[h.Size():]
	}
	return out
}
