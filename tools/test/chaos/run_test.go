package main

import (
	"testing"
	"testing/synctest"
	"time"

	"millrace/tools/test/chaos/history"
	"millrace/tools/test/chaos/load"
)

// positioned is a reader that is where a test says.
type positioned func() int64

func (p positioned) Position(history.Where) int64 { return p() }

// catchUp with one reader and its position since the beginning; broken says whether that was a violation.
func catchUp(t *testing.T, position func(since time.Duration) int64) (took time.Duration, broken bool) {
	t.Helper()
	recorder, err := history.NewRecorder("")
	if err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	run := &test{
		recorder: recorder,
		target:   &load.Target{Topics: []string{"t"}, Partitions: 1, Recorder: recorder},
		readers:  []reader{positioned(func() int64 { return position(time.Since(began)) })},
	}
	run.catchUp(t.Context(), map[history.Where]int64{{Topic: "t"}: 100})
	return time.Since(began), run.broken()
}

func TestReadersMayBeSlowButNotStandStill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slow := func(since time.Duration) int64 { return int64(since / (5 * time.Second)) }
		if took, broken := catchUp(t, slow); broken {
			t.Errorf("a reader that came nearer all the time was given up after %v", took)
		}
		if _, broken := catchUp(t, func(since time.Duration) int64 { return min(slow(since), 99) }); !broken {
			t.Error("a reader that never comes to the end was not noticed")
		}
	})
}
