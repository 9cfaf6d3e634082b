package audit

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
)

// denyNextFile makes the creation of the next change's pending file fail as on a full disk.
func (p *place) denyNextFile(trail *Trail) {
	must.OK(p.t, trail.pending.create())
	p.elapsed.Add(1000)
	p.denyFile(fmt.Sprintf("%016x", trail.o.Now().UnixNano()))
}

// denyFile makes the next write of a request's pending file fail as on a full disk.
func (p *place) denyFile(request string) {
	must.OK(p.t, os.Symlink("/dev/full", filepath.Join(p.dir, PendingName, request+unfinished)))
}

func TestChangesGoOnWhenTheDataDiskIsFull(t *testing.T) {
	p := newPlace(t)
	trail, done := p.open()
	for range 5 { // together they exceed the reserve
		p.denyNextFile(trail)
		must.OK(t, deleteTopic(trail, "t", Fields{"partitions": make([]int, reserveBytes/8)}))
		eventually.True(t, "the reserve is free", func() bool { return len(must.Get((&reserve{path: trail.reserve.path}).load())) == 0 })
	}
	p.denyNextFile(trail)
	must.Get(trail.Begin(alice, "DeleteTopics", NewItem(topic("interrupted"), nil)))
	if p.pendingFiles() != 0 {
		t.Fatal("the change has a pending file")
	}
	done()
	for range 2 { // only the first start adds the interrupted change
		_, done = p.open()
		done()
	}
	if lines := p.lines("DeleteTopics"); len(lines) != 6 || lines[4].Result != OK || lines[5].Result != Unknown || lines[5].Resource != "Topic:interrupted" {
		t.Errorf("the trail has %d lines, or other results", len(lines))
	}
}

func TestReserveKeepsTheLastRecordOfEachRequest(t *testing.T) {
	v := &reserve{path: filepath.Join(t.TempDir(), ReserveName)}
	restart := func(want ...string) {
		t.Helper()
		v = &reserve{path: v.path}
		var got []string
		for _, r := range must.Get(v.load()) {
			got = append(got, r.Request+" "+r.Action)
		}
		if v.grow(); !slices.Equal(got, want) {
			t.Fatalf("the reserve has %q, want %q", got, want)
		}
	}
	must.OK(t, os.WriteFile(v.path, []byte(`{"request":"torn`+strings.Repeat("x", 1000)), 0o600))
	restart()
	for _, r := range []record{{Request: "1", Action: "begun"}, {Request: "2", Action: "begun"}, {Request: "1", Action: "ended"}} {
		must.OK(t, v.store(&r, reserveBytes))
	}
	restart("2 begun", "1 ended")
	if err := v.store(&record{Request: "3", Action: strings.Repeat("x", reserveBytes)}, reserveBytes); !isFull(err) {
		t.Errorf("a record that does not fit: %v", err)
	}
	v.remove("1")
	must.OK(t, v.store(&record{Request: "4", Action: "begun"}, reserveBytes))
	restart("2 begun", "4 begun")
}

func TestReserveTakesHurriedChangesAndAllResults(t *testing.T) {
	p := newPlace(t)
	p.fill()
	trail, done := p.open()
	eventually.True(t, "the trail fails", func() bool { return trail.Stats().Failing })
	large := NewItem(topic("t"), Fields{"partitions": make([]int, reserveBytes/31)})
	for range 20 { // together they exceed the reserve
		p.denyNextFile(trail)
		trail.BeginHurried(alice, "AutoCreateTopics", large)
	}
	accepted := 0
	for _, item := range []Item{large, NewItem(topic("t"), Fields{"partitions": make([]int, reserveBytes/400)})} {
		for ; ; accepted++ {
			p.denyNextFile(trail)
			c, err := trail.Begin(alice, "DeleteTopics", item)
			if err != nil {
				break
			}
			p.denyFile(c.record.Request)
			c.End(item.WithCode(0))
		}
	}
	done()
	must.OK(t, os.Remove(p.file))
	_, done = p.open()
	done()
	if n := len(p.lines("AutoCreateTopics")); n != 7 {
		t.Errorf("%d hurried changes have survived, want the 7 that fit into half of the reserve", n)
	}
	succeeded := slices.DeleteFunc(p.lines("DeleteTopics"), func(l Line) bool { return l.Result != OK })
	if accepted == 0 || len(succeeded) != accepted {
		t.Errorf("%d of %d accepted deletions have their result", len(succeeded), accepted)
	}
}

func TestReserveIsCreatedWhenTheDiskTakesIt(t *testing.T) {
	p := newPlace(t)
	path := filepath.Join(p.dir, ReserveName)
	must.OK(t, os.Symlink("missing/file", path))
	p.open()
	must.OK(t, os.Remove(path))
	eventually.True(t, "the reserve has its size", func() bool {
		info, err := os.Stat(path)
		return err == nil && info.Size() == reserveBytes
	})
}

func TestHurriedChangeThatCannotBeStoredIsLoggedOnce(t *testing.T) {
	p := newPlace(t)
	var log strings.Builder
	o := p.options()
	o.Logger = slog.New(slog.NewTextHandler(&log, nil))
	trail := must.Get(Open(o))
	for range 3 {
		p.denyNextFile(trail)
		trail.BeginHurried(alice, "AutoCreateTopics", NewItem(topic("t"), Fields{"partitions": make([]int, hurriedBytes)}))
	}
	trail.Close()
	if got := log.String(); strings.Count(got, "action=AutoCreateTopics") != 1 || !strings.Contains(got, "no space left") {
		t.Errorf("the log has %q", got)
	}
}
