package dirs

import (
	"errors"
	"io"
	"io/fs"
	"testing"
	"testing/synctest"
	"time"

	"millrace/engine/batch"
	"millrace/engine/disk"
	"millrace/engine/disk/simdisk"
	"millrace/internal/testkit/must"
)

// TestCallersLeaveADirectoryThatHangs: they do not wait for the disk, and it stays offline until their calls have returned.
func TestCallersLeaveADirectoryThatHangs(t *testing.T) {
	n := threeDisks(t)
	n.o.Simulation = nil // Do uses goroutines
	dir, inside, release, results := n.List()[1], make(chan struct{}), make(chan struct{}), make(chan error)
	for range readersMax {
		must.OK(n.t, dir.BeginRead())
	}
	go func() { results <- dir.BeginRead() }()
	go func() { results <- dir.Do(func() error { close(inside); <-release; return nil }) }()
	<-inside
	dir.goOffline(Hanging, errors.New("a flush"))
	for range 2 {
		if err := <-results; !errors.Is(err, ErrOffline) {
			t.Fatalf("a waiting caller got %v", err)
		}
	}
	dir.EndRead()
	if n.Check(); n.log(key(1, 1)) != nil || n.log(key(1, 2)) == nil || len(n.TakeOutages()) != 1 {
		t.Fatalf("while the call runs: %s", n.layout())
	}
	close(release)
	for n.log(key(1, 1)) == nil {
		n.Check()
	}
}

func TestStallThatTheHomeDiskSharesTakesNoDirectoryOffline(t *testing.T) {
	n := threeDisks(t)
	stall := func(partition int) {
		l, dir := n.log(key(1, partition)), n.List()[partition]
		n.disk(dir.Path()).SetFaults(func(simdisk.Op) simdisk.Fault { return simdisk.Fault{Delay: 100} })
		b := batch.NewBuilder(0, 0)
		b.Append(1, nil, nil, nil)
		must.OK(t, l.AppendCopy(b.Build()))
		dir.Engine().Step()
	}
	after := func(d time.Duration, layout string) {
		t.Helper()
		n.passed += d
		n.Check()
		n.Check()
		n.wantLayout(layout)
	}
	stall(0)
	stall(1)
	after(3*time.Second, "/a online 1; /b online 1; /c online 1; ")
	for n.Home().Step() {
	}
	after(time.Second, "/a online 1; /b "+string(Hanging)+" 1; /c online 1; ")
}

// hangingFS holds up the calls that write, and with reads also those that read, until the test ends.
type hangingFS struct {
	disk.FS
	reads bool
	end   <-chan struct{}
}

func (h hangingFS) Lock(string) (io.Closer, error) {
	<-h.end
	return nil, errors.New("too late")
}

func (h hangingFS) OpenFile(name string, flag int, perm fs.FileMode) (disk.File, error) {
	if h.reads {
		<-h.end
		return nil, errors.New("too late")
	}
	return h.FS.OpenFile(name, flag, perm)
}

func TestNodeStartsWithoutADiskThatHangs(t *testing.T) {
	for condition, reads := range map[Condition]bool{Failed: false, Missing: true} {
		synctest.Test(t, func(t *testing.T) {
			n := threeDisks(t)
			n.write(key(1, 1), 0, 3, 10)
			want := n.content(key(1, 1))
			n.stop()
			n.wrap = func(path string, fsys disk.FS) disk.FS {
				if path == "/b" {
					return hangingFS{fsys, reads, t.Context().Done()}
				}
				return fsys
			}
			if losses := n.start(); len(losses.Damaged) > 0 {
				t.Errorf("lost: %v", losses.Damaged)
			}
			n.wantLayout("/a online 1; /b " + string(condition) + " 1; /c online 1; ")
			if s := n.List()[1].Status(); s.Reason != "its disk has not answered for 10s" {
				t.Errorf("the reason is %q", s.Reason)
			}
			n.wrap = nil
			n.start()
			if n.content(key(1, 1)) != want {
				t.Error("the replica has other records after its disk is back")
			}
		})
	}
}
