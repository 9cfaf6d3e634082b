package engine

import (
	"bytes"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"millrace/engine/format"
	"millrace/engine/offline"
	"millrace/internal/testkit/must"
)

// shorten cuts a file of the rig's disk.
func (r *keptRig) shorten(path string, size int64) {
	f := must.Get(r.disk.OpenFile(path, os.O_WRONLY, 0))
	must.OK(r.t, errors.Join(f.Truncate(size), f.Fdatasync(), f.Close()))
}

func (r *keptRig) wantNoDamage() {
	r.t.Helper()
	if report := r.e.Recovery(); len(report.Damage)+len(report.Quarantined) > 0 {
		r.t.Fatalf("damage %v, quarantined %v", report.Damage, report.Quarantined)
	}
}

func TestShortKeptFileIsNoticedAtTheStart(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		size    int64
		damaged bool
	}{{0, true}, {format.BlockSize, true}, {512 << 10, true}, {700_001, true}, {1<<20 - format.BlockSize, false}} {
		r := newKeptRig(t, 2)
		r.write(12 << 20)
		r.rest(time.Minute)
		path := r.e.shards[0].kept.files.Path(r.firstStub(r.e.Logs()[0]).Kept.File)
		r.crash()
		r.shorten(path, c.size)
		r.o.WALFileBytes *= 2 // files of another size are not short
		r.open()
		if report := r.e.Recovery(); c.damaged && (len(report.Damage) != 1 || report.Damage[0].File != path || len(report.Quarantined) != 2) {
			t.Fatalf("%d bytes: damage %v, quarantined %v", c.size, report.Damage, report.Quarantined)
		}
		if !c.damaged { // only the second header is gone
			r.wantNoDamage()
			r.check()
			continue
		}
		r.crash()
		if len(r.repair()) == 0 {
			t.Errorf("%d bytes: the repair has lost nothing", c.size)
		}
	}
}

func TestEitherNameOfAKeptFileIsEnough(t *testing.T) {
	t.Parallel()
	for name, damage := range map[string]func(r *keptRig, pinned, newest uint64){
		"kept/N is gone": func(r *keptRig, n, _ uint64) { must.OK(t, r.disk.Remove(r.e.shards[0].kept.files.Path(n))) },
		"kept/N is an empty copy": func(r *keptRig, n, _ uint64) {
			path := r.e.shards[0].kept.files.Path(n)
			must.OK(t, r.disk.Remove(path))
			must.OK(t, must.Get(r.disk.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o600)).Close())
		},
		"wal-N.kept is gone": func(r *keptRig, _, n uint64) { must.OK(t, r.disk.Remove(r.e.shards[0].walPath(format.KeptWALFile(n)))) },
	} {
		t.Run(name, func(t *testing.T) {
			r := newKeptRig(t, 2)
			r.write(12<<20 + 512<<10)
			s := r.e.shards[0]
			pinned := keptOf(s.wal.Current()).number
			must.Get(s.checkpointer.round(^uint64(0))) // the checkpoint names stubs into the current file
			if strings.HasPrefix(name, "wal") {
				for r.write(64 << 10); keptOf(s.wal.Current()).number == pinned; {
					r.write(64 << 10)
				}
			}
			newest := keptOf(s.wal.Current()).number
			r.crash()
			damage(r, pinned, newest)
			if report := must.Get(offline.Check(r.disk, r.o.Dir)); len(report.Problems) > 0 {
				t.Errorf("the check finds %v", report.Problems)
			}
			r.open()
			r.wantNoDamage()
			r.rest(time.Hour)
			r.crash()
			r.open()
			r.wantNoDamage()
			r.check()
		})
	}
}

func TestRepairOfALostKeptFileSaysWhatItNeeds(t *testing.T) {
	t.Parallel()
	r := newKeptRig(t, 2)
	r.write(12 << 20)
	must.Get(r.e.shards[0].checkpointer.round(^uint64(0)))
	path := r.e.shards[0].kept.files.Path(r.firstStub(r.e.Logs()[0]).Kept.File)
	r.crash()
	must.OK(t, r.disk.Remove(path))
	plan := must.Get(repairDir(t.Context(), r.o, false))
	if p := plan.Before.Problems; len(p) != 1 || !strings.HasSuffix(path, p[0].File) || !strings.Contains(p[0].Reason, "of 2 partition(s)") {
		t.Errorf("one lost file makes these problems: %v", p)
	}
	free, _, _ := r.disk.Statfs(r.o.Dir)
	done := must.Get(repairDir(t.Context(), r.o, true))
	left, _, _ := r.disk.Statfs(r.o.Dir)
	r.open()
	if used := free - left; plan.FreeBytes != free || used > plan.NeedBytes || plan.NeedBytes > int64(r.bytes) {
		t.Errorf("the plan needs %d of %d bytes, the repair has taken %d of %d", plan.NeedBytes, plan.FreeBytes, used, free)
	}
	aside := done.SetAside + "/" + format.ShardDir(0) + "/" + format.KeptFolder
	if slices.ContainsFunc(must.Get(r.disk.ReadDir(aside)), func(name string) bool {
		head := make([]byte, format.BlockSize)
		must.Get(must.Get(r.disk.OpenFile(aside+"/"+name, os.O_RDONLY, 0)).ReadAt(head, 0))
		return bytes.Count(head, []byte{0}) == len(head)
	}) {
		t.Error("a kept file that was never written is set aside")
	}
}

func TestBadChecksumNamesTheKeptFile(t *testing.T) {
	r := newKeptRig(t, 1)
	r.write(12 << 20)
	l := r.e.Logs()[0]
	stub := r.firstStub(l)
	damage, _ := errors.AsType[*CorruptionError](l.Corrupt(stub.BaseOffset, errors.New("bad CRC")))
	if damage.File != l.s.kept.files.Path(stub.Kept.File) || damage.Pos != stub.Kept.Pos {
		t.Errorf("the error is %v, and the batch lies at %+v", damage, stub.Kept)
	}
}
