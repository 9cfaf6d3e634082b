package dirs

import (
	"errors"
	"slices"
	"strings"
	"syscall"
	"testing"

	"millrace/engine"
	"millrace/engine/batch"
	"millrace/engine/disk"
	"millrace/engine/disk/simdisk"
	"millrace/engine/format"
	"millrace/internal/testkit/must"
)

// threeDisks returns a node with one partition of topic 1 on each of three disks.
func threeDisks(t *testing.T) *node {
	n := newNode(t, "/a", "/b", "/c")
	n.start()
	must.OK(n.t, n.CreateLogs(specs(1, 3)))
	n.wantLayout("/a online 1; /b online 1; /c online 1; ")
	return n
}

func TestOneDirectoryStaysAsEarlierVersionsKnowItUntilOthersMayJoin(t *testing.T) {
	n := newNode(t, "/b")
	n.start()
	must.OK(n.t, n.CreateLogs(specs(1, 4)))
	n.paths = []string{"/a", "/b", "/c"}
	must.OK(n.t, n.open())
	must.OK(n.t, n.Grow(false))
	n.wantLayout("/b online 4; /a unused 0; /c unused 0; ")
	if home := look(n.disk("/b"), "/b"); home.meta.Features != 0 || home.has(format.TableName) || n.disk("/a").Ops() > 0 {
		t.Fatalf("the disks have changed: %+v", home.meta)
	}
	n.start()
	must.OK(n.t, n.CreateLogs(specs(2, 4)))
	n.wantLayout("/b online 5; /a online 2; /c online 1; ")
	for _, path := range n.paths {
		if m := look(n.disk(path), path).meta; m.Features != format.SeveralDirs {
			t.Errorf("%s has the features %#x", path, m.Features)
		}
	}
}

func TestNewReplicasAvoidFullAndCordonedDirectoriesAndFollowWishes(t *testing.T) {
	n := threeDisks(t)
	n.Wish("t2", 1, n.List()[2])
	n.Wish("t2", 0, n.List()[2])
	must.OK(n.t, n.CreateLogs(specs(2, 2)))
	n.wantLayout("/a online 1; /b online 1; /c online 3; ")
	n.cordoned = []string{"/a/"}
	n.disk("/b").SetCapacity(1)
	n.List()[1].e.StepClock()
	must.OK(n.t, n.CreateLogs(specs(3, 2)))
	n.wantLayout("/a online 1; /b online 1; /c online 5; ")
	if _, err := n.Target("/a"); !errors.Is(err, ErrCordoned) || n.AllCordoned() {
		t.Errorf("a cordoned target: %v", err)
	}
}

func TestDirectoriesAreKnownByTheirIDs(t *testing.T) {
	n := threeDisks(t)
	n.kill()
	a, c := n.disk("/a"), n.disk("/c")
	must.OK(n.t, errors.Join(a.RenameFolder("/a", "/c"), c.RenameFolder("/c", "/a")))
	n.disks["/a"], n.disks["/c"] = c, a
	if losses := n.start(); len(losses.Damaged) > 0 || n.Where(key(1, 0)).Path() != "/c" || !n.Where(key(1, 0)).IsHome() {
		t.Errorf("after a swap: %s, %+v", n.layout(), losses)
	}
}

func TestStartIsRefusedWithoutTheHomeOrWithAForeignDirectory(t *testing.T) {
	n, other := threeDisks(t), threeDisks(t)
	other.kill()
	refused := func(want string) {
		t.Helper()
		if err := n.open(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want %q: %v", want, err)
		}
	}
	own := n.disks["/c"]
	n.disks["/c"] = other.disks["/c"]
	refused("/c belongs to node 1 with the home directory")
	n.disks["/c"], n.disks["/a"] = own, nil
	refused("none of the paths has their home directory")
	if n.disk("/a").Ops() > 0 {
		t.Error("the empty mount point of the home was written to")
	}
}

func TestMissingDirectoryIsNeitherFormattedNorReplaced(t *testing.T) {
	n := threeDisks(t)
	n.write(key(1, 1), 0, 3, 10)
	n.stop()
	b := n.disks["/b"]
	n.disks["/b"], n.paths = nil, append(n.paths, "/d")
	if losses := n.start(); len(losses.Damaged) > 0 || !n.Has(key(1, 1)) || n.log(key(1, 1)) != nil {
		t.Fatalf("without the disk: %+v", losses)
	}
	must.OK(n.t, n.CreateLogs(specs(2, 2)))
	n.wantLayout("/a online 2; /b missing 1; /c online 2; /d unused 0; ")
	if n.disk("/b").Ops()+n.disk("/d").Ops() > 0 {
		t.Error("an empty path was written to")
	}
	n.disks["/b"] = b
	n.start()
	n.wantLayout("/a online 2; /b online 1; /c online 2; /d online 0; ")
	if end := n.log(key(1, 1)).AppendedEnd(); end != 3 {
		t.Errorf("the log ends at %d", end)
	}
	n.paths = n.paths[:3]
	n.start()
	n.wantLayout("/a online 2; /b online 1; /c online 2; ")
}

func TestCachingLogStaysInDoubtWhileItsDiskIsAbsent(t *testing.T) {
	n := threeDisks(t)
	n.cache(key(1, 1))
	n.absent()
	if n.start(); !n.log(key(1, 1)).InDoubt() || n.log(key(1, 0)).InDoubt() {
		t.Error("only the caching log must be in doubt")
	}
}

func TestMovedLogStaysInDoubt(t *testing.T) {
	n, k := threeDisks(t), key(1, 1)
	n.cache(k)
	n.kill()
	n.start()
	n.move(k, "/c")
	must.OK(t, n.finishMoves())
	n.kill()
	n.start()
	if n.wantLayout("/a online 1; /b online 0; /c online 2; "); !n.log(k).InDoubt() {
		t.Error("the move has ended the doubt")
	}
}

// cache makes a log one that acknowledges from memory.
func (n *node) cache(k Key) {
	l := n.log(k)
	l.SetConfig(engine.LogConfig{Caching: true, CachedMillis: 1000})
	n.write(k, max(l.LeaderEpoch(), 0), 1, 10)
	l.Engine().StepClock()
}

// absent starts the node once without the disk /b.
func (n *node) absent() {
	n.kill()
	b := n.disks["/b"]
	n.disks["/b"] = nil
	n.start()
	n.kill()
	n.disks["/b"] = b
}

func TestRemovedDirectoryIsReportedUntilARegistrationAndNeverReturns(t *testing.T) {
	n := threeDisks(t)
	id := n.List()[1].id
	if err := Remove(n.disk("/a"), "/a", id); !errors.Is(err, ErrInUse) {
		t.Fatalf("while the broker runs: %v", err)
	}
	n.stop()
	must.OK(n.t, Remove(n.disk("/a"), "/a", id))
	must.OK(n.t, n.open()) // a start that ends before its registration
	if losses := n.start(); !slices.Equal(losses.Damaged, []Key{key(1, 1)}) || n.Has(key(1, 1)) {
		t.Fatalf("reported: %+v", losses)
	}
	n.wantLayout("/a online 1; /b removed 0; /c online 1; /b unused 0; ")
	n.disks["/b"] = nil
	if losses := n.start(); losses.Damaged != nil {
		t.Fatalf("reported again: %+v", losses)
	}
	n.wantLayout("/a online 1; /b removed 0; /c online 1; /b online 0; ")
}

func TestLostTableIsMadeAgainOnlyFromAllDirectories(t *testing.T) {
	n := threeDisks(t)
	n.kill()
	must.OK(n.t, n.disk("/a").Rot("/a/dirs", 40, 1))
	b := n.disks["/b"]
	n.disks["/b"] = nil
	if err := n.open(); !errors.Is(err, format.ErrBadTable) {
		t.Fatalf("with a disk missing: %v", err)
	}
	n.disks["/b"] = b
	must.OK(n.t, n.open())
	if losses := n.start(); !losses.Unknown {
		t.Errorf("reported: %+v", losses)
	}
	n.wantLayout("/a online 1; /b online 1; /c online 1; ")
}

func TestNewHomeAdoptsReleasedDirectories(t *testing.T) {
	n := threeDisks(t)
	old := n.Home().DirectoryID()
	n.kill()
	n.disks["/a"] = nil
	must.OK(n.t, errors.Join(Release(n.disk("/b"), "/b"), Release(n.disk("/c"), "/c")))
	n.start()
	n.wantLayout("/a online 0; /b online 1; /c online 1; ")
	if home := n.Home().DirectoryID(); home == old || look(n.disk("/b"), "/b").meta.Home != home {
		t.Error("the adopted directory does not name a new home")
	}
}

func TestLogIsNotServedWhileAFullHomeLacksItsEntry(t *testing.T) {
	n := threeDisks(t)
	n.disk("/a").SetCapacity(1)
	n.Home().StepClock()
	must.OK(n.t, n.CreateLogs(specs(2, 1)))
	if !n.Has(key(2, 0)) || n.log(key(2, 0)) != nil {
		t.Fatal("the log is served")
	}
	n.disk("/a").SetCapacity(1 << 30)
	if must.OK(n.t, n.Tidy()); n.log(key(2, 0)) == nil {
		t.Error("the log is not served although the home has room")
	}
}

// finishMoves copies and switches until no move is left.
func (n *node) finishMoves() error {
	for steps := 0; n.Moving() > 0; steps++ {
		if _, complete := n.Copy(5000); complete != nil {
			if err := n.Switch(complete); err != nil {
				return err
			}
		}
		if err := n.Tidy(); err != nil {
			return err
		}
		for _, dir := range n.opened() {
			dir.e.Step()
			dir.e.StepBackground()
		}
		if steps > 1000 {
			n.t.Fatal("the moves do not end")
		}
	}
	return nil
}

func (n *node) move(k Key, path string) {
	n.t.Helper()
	to, err := n.Target(path)
	must.OK(n.t, err)
	_, err = n.Move(k, to)
	must.OK(n.t, err)
}

func TestMoveFollowsTruncationsAndDeletionsAndCopiesLargeBatches(t *testing.T) {
	n, k := threeDisks(t), key(1, 1)
	n.write(k, 1, 20, 1000)
	n.move(k, "/c")
	n.Copy(15_000)
	must.OK(n.t, n.log(k).Truncate(5, 2))
	n.write(k, 2, 20, 900)
	n.write(k, 2, 1, 40_000)
	n.Copy(3000)
	must.OK(n.t, n.log(k).SetLogStart(4))
	want := n.content(k)
	must.OK(n.t, n.finishMoves())
	n.start()
	if n.wantLayout("/a online 1; /b online 0; /c online 2; "); n.content(k) != want || n.copies(k) != 1 {
		t.Errorf("the moved log differs, or has %d copies", n.copies(k))
	}
}

// TestMoveEndsOnADiskThatWasFullAMomentAgo: the target takes batches again while its checkpointer still pauses, so the switch fills its WAL.
func TestMoveEndsOnADiskThatWasFullAMomentAgo(t *testing.T) {
	n, k := threeDisks(t), key(1, 1)
	n.move(k, "/c")
	_, src := n.Copy(0)
	n.write(k, 1, 100, 4000)
	want, to := n.content(k), n.entry(k).move.to.e

	n.disk("/c").SetFaults(func(op simdisk.Op) (f simdisk.Fault) {
		if op.Kind == simdisk.Write && strings.Contains(op.Path, "checkpoint") {
			f.Err = syscall.ENOSPC
		}
		return f
	})
	for i := 0; !to.DiskFull(); i++ {
		if n.write(key(1, 2), 1, 1, 4000); i == 100 {
			t.Fatal("no checkpoint was refused")
		}
	}
	n.disk("/c").SetFaults(nil)
	to.StepClock()

	must.OK(t, n.Switch(src))
	if n.wantLayout("/a online 1; /b online 0; /c online 2; "); n.content(k) != want {
		t.Error("the moved log differs")
	}
}

// TestPowerCutAtEveryStep cuts the power at each operation of each disk while a node grows, creates, moves and deletes.
func TestPowerCutAtEveryStep(t *testing.T) {
	k := key(1, 0)
	for _, path := range []string{"/a", "/b"} {
		for at, cut := uint64(1), true; cut; at++ {
			n := newNode(t, "/a")
			n.start()
			must.OK(n.t, n.CreateLogs(specs(1, 2)))
			n.write(k, 1, 10, 1000)
			want := n.content(k)
			n.paths = []string{"/a", "/b"}
			must.OK(n.t, n.open())
			n.disk(path).CutAfter(at, nil)
			if n.Grow(true) == nil && n.CreateLogs(specs(2, 2)) == nil && n.DropLogs([]Key{key(1, 1)}) == nil {
				if to, err := n.Target("/b"); err == nil {
					_, _ = n.Move(k, to)
					_ = n.finishMoves() // fails if the power is out
				}
			}
			cut = n.disk(path).PowerIsOut()
			for _, d := range []*simdisk.Disk{n.disk("/a"), n.disk("/b")} {
				d.Crash(d.RandomPolicy())
			}
			if losses := n.start(); losses.Damaged != nil || losses.Unknown {
				t.Fatalf("%s, operation %d: %+v", path, at, losses)
			}
			must.OK(n.t, n.finishMoves())
			if n.content(k) != want || strings.Count(n.layout(), "online") != 2 || !cut && n.Where(k).Path() != "/b" {
				t.Fatalf("%s, operation %d: the log differs, or is misplaced: %s", path, at, n.layout())
			}
			for _, k := range n.Keys() {
				if n.copies(k) != 1 || n.log(k) == nil {
					t.Fatalf("%s, operation %d: %v has %d logs", path, at, k, n.copies(k))
				}
			}
			n.kill()
		}
	}
}

func TestDirectoriesShareShardsAndMemory(t *testing.T) {
	o := Divide(engine.Options{Shards: 16, RingBytes: 90 << 20, CommitBytesMax: 4 << 20, OpenFilesMax: 900}, 3)
	if o.Shards != 6 || o.RingBytes != 80<<20 || o.OpenFilesMax != 300 {
		t.Errorf("%+v", o)
	}
}

func TestMoveKeepsLocalStartEpochsAndProducers(t *testing.T) {
	n, k := threeDisks(t), key(1, 1)
	b := batch.NewBuilder(0, 1)
	b.SetProducer(7, 0, 0)
	b.Append(1, nil, nil, nil)
	must.OK(n.t, n.log(k).AppendCopy(b.Build()))
	n.write(k, 2, 20, 1000)
	n.write(k, 3, 20, 1000)
	n.log(k).SetTier(9, 40)
	must.OK(n.t, n.log(k).SetLocalStart(10))
	n.move(k, "/c")
	n.Copy(3000)
	must.OK(n.t, n.log(k).SetLocalStart(22)) // beyond the copy, which begins again
	n.Copy(10_000)
	must.OK(n.t, n.log(k).SetLocalStart(25))
	must.OK(n.t, n.finishMoves())
	n.start()
	n.wantLayout("/a online 1; /b online 0; /c online 2; ")
	l := n.log(k)
	_, err := l.ReadCopy(25, 41, 1<<20)
	if _, end := l.EndOffsetForEpoch(1); err != nil || l.LogStartOffset() != 0 || l.LocalStart() != 25 || l.LocalRun() != 9 || l.AppendedEnd() != 41 || end != 1 || l.TakesOnTrust(&batch.Header{ProducerID: 7}) {
		t.Errorf("offsets %d/%d/%d, run %d, epoch 1 ends at %d, producers %v: %v", l.LogStartOffset(), l.LocalStart(), l.AppendedEnd(), l.LocalRun(), end, l.Producers(), err)
	}
}

// sizedDisk reports the free space that a test sets.
type sizedDisk struct {
	disk.FS
	free *int64
}

func (d sizedDisk) Statfs(string) (free, total int64, err error) { return *d.free, 1 << 30, nil }

func TestMovesAndNewReplicasRespectFreeSpace(t *testing.T) {
	n, free := newNode(t, "/a", "/b"), map[string]*int64{"/a": new(int64(1 << 30)), "/b": new(int64(1 << 27))}
	n.wrap = func(path string, fsys disk.FS) disk.FS { return sizedDisk{fsys, free[path]} }
	n.start()
	must.OK(t, n.CreateLogs(specs(1, 2)))
	n.wantLayout("/a online 2; /b online 0; ")
	n.write(key(1, 0), 1, 10, 1000)
	n.write(key(1, 1), 1, 10, 1000)
	to := n.List()[1]
	room, err := to.Room()
	must.OK(t, err)
	*free["/b"] = room.Reserve + 15_000
	_, err = n.Move(key(1, 0), to)
	must.OK(t, err)
	if _, err := n.Move(key(1, 1), to); !errors.Is(err, ErrNoRoom) {
		t.Fatalf("two replicas fit where one does: %v", err)
	}
	n.Copy(1)
	*free["/b"] -= 10_000
	must.OK(t, n.Tidy())
	if n.Moving() != 0 || n.copies(key(1, 0)) != 1 {
		t.Fatal("a move that no longer fits keeps its space")
	}
}
