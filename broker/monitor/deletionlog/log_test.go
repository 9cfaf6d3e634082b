package deletionlog

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"millrace/engine"
)

type line struct {
	Topic, Topics, Offsets, Cause string
	Records                       int64
}

// lines collects what a JSON handler writes.
type lines struct {
	mu  sync.Mutex
	all []line
}

func (l *lines) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all = append(l.all, line{})
	return len(b), json.NewDecoder(bytes.NewReader(b)).Decode(&l.all[len(l.all)-1])
}

// after lets simulated time pass, and returns all lines so far.
func (l *lines) after(d time.Duration) []line {
	time.Sleep(d)
	synctest.Wait()
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.all
}

func newLog() (*Log, *lines) {
	out := new(lines)
	return New(slog.New(slog.NewJSONHandler(out, nil)), "deleted"), out
}

func TestDeletionsOfATopicShareALine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, out := newLog()
		l.Add(engine.Deletion{Topic: "a", Partition: 2, From: 5, To: 10, Cause: "age"})
		l.Add(engine.Deletion{Topic: "a", From: 0, To: 1, Cause: "size"})
		l.Add(engine.Deletion{Topic: "a", Partition: 2, From: 10, To: 30, Cause: "age"})
		l.Add(engine.Deletion{Topic: "nothing", From: 7, To: 7})
		if got := out.after(gather); len(got) != 1 || got[0] != (line{Topic: "a", Offsets: "0:0-0, 2:5-29", Cause: "age, size", Records: 26}) {
			t.Fatalf("%+v", got)
		}
		l.Add(engine.Deletion{Topic: "a", From: 1, To: 2})
		if early, due := len(out.after(pause-1)), len(out.after(1)); early != 1 || due != 2 {
			t.Errorf("%d lines before the pause is over, and %d then", early, due)
		}
		l.Add(engine.Deletion{Topic: "a", From: 2, To: 3})
		l.Flush()
		if flushed, later := len(out.after(0)), len(out.after(time.Hour)); flushed != 3 || later != 3 {
			t.Errorf("%d lines after a flush, and %d later", flushed, later)
		}
	})
}

func TestRateIsBoundedAndEveryRecordIsCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const topics, seconds = 300, 120
		l, out := newLog()
		var deleted, logged int64
		for range seconds {
			for i := range int64(topics) {
				l.Add(engine.Deletion{Topic: fmt.Sprint("t", i), To: i + 1})
				deleted += i + 1
			}
			out.after(time.Second)
		}
		got := out.after(pause)
		for _, l := range got {
			logged += l.Records
		}
		const span = seconds*time.Second + pause
		if most := linesMax + int(span/lineCost+span/pause) + 1; len(got) > most || logged != deleted {
			t.Errorf("%d lines, of at most %d, have %d of %d records", len(got), most, logged, deleted)
		}
		if first, rest := got[0], got[linesMax]; first.Topic != "t299" || rest.Topics == "" {
			t.Errorf("the first round begins with %+v and ends with %+v", first, rest)
		}
	})
}
