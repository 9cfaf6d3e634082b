package audit

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
)

// wantNumbers checks the number and the action of each line of the current file, and rotates the file away.
func (p *place) wantNumbers(want string) {
	p.t.Helper()
	got := ""
	for one := range bytes.Lines(must.Get(os.ReadFile(p.file))) {
		var l Line
		must.OK(p.t, json.Unmarshal(one, &l))
		got += fmt.Sprint(l.Seq, " ", l.Action, ", ")
	}
	if got != want+", " {
		p.t.Errorf("the file has %s, want %s", got, want)
	}
	must.OK(p.t, os.Remove(p.file))
}

func TestNumbersGoOnOverRotationsAndRestarts(t *testing.T) {
	p := newPlace(t)
	trail, done := p.open()
	items := []Item{NewItem(topic("a"), nil).WithCode(0), NewItem(topic("b"), nil).WithCode(0)}
	must.Get(trail.Begin(alice, "DeleteTopics", items...)).End(items...)
	eventually.True(t, "the lines are written", func() bool { return trail.Stats().Lines == 3 })
	p.wantNumbers("1 Start, 2 DeleteTopics, 3 DeleteTopics")
	if stored := storedSeq(must.Get(os.ReadFile(trail.reserve.path))); stored != 3 {
		t.Errorf("after a crash the numbers would go on behind %d", stored)
	}
	done()
	p.wantNumbers("4 Stop")
	_, done = p.open()
	done()
	must.OK(t, os.Remove(filepath.Join(p.dir, ReserveName))) // the file still has the number
	_, done = p.open()
	done()
	p.wantNumbers("5 Start, 6 Stop, 7 Start, 8 Stop")
}

func TestLostLinesLeaveAGap(t *testing.T) {
	p := newPlace(t)
	p.fill()
	trail, done := p.open()
	eventually.True(t, "the trail fails", func() bool { return trail.Stats().Failing })
	trail.Authenticated(alice, "PLAIN", "")
	must.OK(t, deleteTopic(trail, "t", nil))
	done()
	must.OK(t, os.Remove(p.file))
	_, done = p.open()
	done()
	p.wantNumbers("5 DeleteTopics, 6 Start, 7 Stop")
}
