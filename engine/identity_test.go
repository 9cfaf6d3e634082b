package engine

import (
	"bytes"
	"context"
	"os"
	"strings"
	"sync"
	"testing"

	"millrace/engine/disk/simdisk"
	"millrace/engine/format"
	"millrace/engine/offline"
)

// TestMetaComesBack: repair knows whose directory it is, and how often it was opened.
func TestMetaComesBack(t *testing.T) {
	t.Parallel()
	d := newCheckDir(t, false)
	e := mustOpen(t, d.o)
	var asking sync.WaitGroup
	asking.Go(func() { e.DirectoryID() }) // with -race: nobody waits for what stays as it is
	if err := e.SetClusterID("ours"); err != nil {
		t.Fatal(err)
	}
	asking.Wait()
	was := e.meta
	raw, h := testBatch(1, "in a segment of this incarnation", 1)
	appendOne(t, mustCreate(t, e, "newest", 1)[0], raw, h)
	mustClose(t, e)
	if err := os.Remove(d.path(format.MetaName)); err != nil {
		t.Fatal(err)
	}
	if _, err := repairDir(context.Background(), d.o, true); err != nil {
		t.Fatal(err)
	}
	now, release, err := offline.Hold(nil, d.o.Dir)
	if err != nil {
		t.Fatal(err)
	}
	release()
	was.Incarnation++
	if now != was {
		t.Errorf("was %+v, is %+v", was, now)
	}
}

// TestLaterMetaIsNotDamage: an old binary must not replace what it does not know.
func TestLaterMetaIsNotDamage(t *testing.T) {
	d := newCheckDir(t, true)
	later := (&format.Meta{Format: format.MetaVersion + 1}).Encode()
	if err := os.WriteFile(d.path(format.MetaName), later, 0o644); err != nil {
		t.Fatal(err)
	}
	if _, err := repairDir(context.Background(), d.o, true); err == nil {
		t.Error("repaired the directory of a later version")
	}
	if b, err := os.ReadFile(d.path(format.MetaName)); err != nil || !bytes.Equal(b, later) {
		t.Errorf("the file is another one: %v", err)
	}
}

// TestWhatBelongsToAnotherIsRefused: a wrong mount, or files copied by hand, would else be served as ours.
func TestWhatBelongsToAnotherIsRefused(t *testing.T) {
	for name, c := range map[string]struct {
		mixUp func(*simdisk.Disk, *Options) error
		says  string
	}{
		"node":    {func(_ *simdisk.Disk, o *Options) error { o.NodeID = 2; return nil }, "belongs to node 1, this is node 2"},
		"cluster": {func(_ *simdisk.Disk, o *Options) error { o.ClusterID = "theirs"; return nil }, "belongs to cluster ours, this is cluster theirs"},
		"WAL file": {func(d *simdisk.Disk, _ *Options) error {
			return d.Rename("/theirs/shard-000/wal-000001", "/data/shard-000/wal-000099")
		}, "wal-000099 at byte 0: WAL file of another directory"},
		"checkpoint": {func(d *simdisk.Disk, _ *Options) error {
			return d.Rename("/theirs/shard-000/checkpoint-00000001", "/data/shard-000/checkpoint-00000099")
		}, "checkpoint-00000099 at byte 0: checkpoint of another directory"},
	} {
		t.Run(name, func(t *testing.T) {
			sim := simdisk.New(1)
			o := byHand(t, sim)
			o.NodeID, o.ClusterID = 1, "ours"
			for _, o.Dir = range []string{"/theirs", "/data"} {
				e, err := Open(o)
				if err != nil {
					t.Fatal(err)
				}
				mustCreate(t, e, "t", 1)
				e.Abandon()
			}
			sim.Kill()
			if err := c.mixUp(sim, &o); err != nil {
				t.Fatal(err)
			}
			if e, err := Open(o); err == nil {
				e.Abandon()
				t.Error("it was opened")
			} else if !strings.Contains(err.Error(), c.says) {
				t.Error(err)
			}
		})
	}
}

// A broker on Kafka's directory would be empty, and look as if it had lost everything.
func TestKafkasDirectoryIsRefused(t *testing.T) {
	o := newCheckDir(t, false).o
	o.Dir = t.TempDir()
	if err := os.WriteFile(o.path("meta.properties"), []byte("version=1\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	if e, err := Open(o); err == nil {
		mustClose(t, e)
		t.Fatal("it was opened")
	} else if !strings.Contains(err.Error(), "Apache Kafka") {
		t.Fatal(err)
	}
}
