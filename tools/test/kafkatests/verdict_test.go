package main

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"
)

// TestAFailureCountsUnlessTheTestPassesAgain has a test for each way in which a run can end for it.
func TestAFailureCountsUnlessTheTestPassesAgain(t *testing.T) {
	expected := map[string]expectation{}
	for _, test := range []string{"p.A.good", "p.A.flaky", "p.A.broken", "p.A.silent", "p.A.slow", "p.B.unreached"} {
		expected[test] = expectation{outcome: outcomePass}
	}
	expected["p.A.known"] = expectation{outcomeMissing, "transactions"}
	first := judge(&pass{
		jobs:  []job{{class: "p.A"}, {class: "p.B"}},
		ended: map[string]bool{"p.A": true},
		seen: []result{
			{test: "p.A.good", outcome: outcomePass},
			{test: "p.A.flaky", outcome: outcomeFail, reason: "port"},
			{test: "p.A.broken", outcome: outcomeFail, reason: "wrong"},
			{test: "p.A.slow", outcome: outcomeFail, reason: "late"},
			{test: "p.A.known", outcome: outcomeMissing, reason: "transactions"},
			{test: "p.A.fresh", outcome: outcomeFail, reason: "unheard of"},
		},
	}, expected)
	if got := first.String(); got != "1 passed, 4 failed" {
		t.Errorf("after the first pass: %s", got)
	}
	again := first.again()
	if len(again) != 1 || !slices.Equal(again[0].methods, []string{"broken", "flaky", "fresh", "silent", "slow"}) {
		t.Fatalf("these run again: %v", again)
	}
	second := judge(&pass{
		jobs:  again,
		ended: map[string]bool{},
		seen: []result{
			{test: "p.A.flaky", outcome: outcomePass},
			{test: "p.A.silent", outcome: outcomePass},
			{test: "p.A.broken", outcome: outcomeFail, reason: "wrong again"},
			{test: "p.A.fresh", outcome: outcomePass},
		},
	}, expected)
	v := first.after(second)
	if got := v.String(); got != "4 passed, 2 failed" {
		t.Errorf("after the second pass: %s", got)
	}
	if got := v.failed["p.A.broken"]; got != "fail wrong\n    and then fail wrong again" {
		t.Errorf("both reasons are to be told, not %q", got)
	}
	if got := v.failed["p.A.slow"]; got != "fail late\n    and the time was over before it ran again" {
		t.Errorf("a failure without a second attempt: %q", got)
	}
	if !slices.Equal(v.unreached, []string{"p.B.unreached"}) {
		t.Errorf("not reached: %v", v.unreached)
	}
	if once := slices.Sorted(maps.Keys(v.failedOnce)); !slices.Equal(once, []string{"p.A.flaky", "p.A.fresh", "p.A.silent"}) {
		t.Errorf("failed once: %v", once)
	}
	if !slices.Equal(v.better, []string{"p.A.fresh"}) || len(v.unlisted) != 0 {
		t.Errorf("passed unexpectedly: %v, unlisted: %v", v.better, v.unlisted)
	}
}

func TestWhatNoRunUsesIsRemoved(t *testing.T) {
	work := t.TempDir()
	for _, name := range []string{"old", "used", "new"} {
		if err := os.MkdirAll(filepath.Join(work, name, "data"), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	long := time.Now().Add(-2 * keep)
	for _, name := range []string{"old", "used"} {
		if err := os.Chtimes(filepath.Join(work, name), long, long); err != nil {
			t.Fatal(err)
		}
	}
	if !inUse(filepath.Join(work, "used")) {
		t.Error("the folder in use is not there")
	}
	removeOld(work)
	left, err := filepath.Glob(filepath.Join(work, "*"))
	if err != nil || !slices.Equal(left, []string{filepath.Join(work, "new"), filepath.Join(work, "used")}) {
		t.Errorf("left: %v (%v)", left, err)
	}
}

func TestAJobMayHaveTheFirstInvocationAlone(t *testing.T) {
	passes := expectation{outcome: outcomePass}
	v := judge(&pass{
		jobs:  []job{{class: "p.A", methods: []string{"first" + firstOnly, "all"}}},
		ended: map[string]bool{"p.A": true},
	}, map[string]expectation{"p.A.first": passes, "p.A.first#2": passes, "p.A.all": passes, "p.A.all#2": passes})
	if missed := slices.Sorted(maps.Keys(v.failed)); !slices.Equal(missed, []string{"p.A.all", "p.A.all#2", "p.A.first"}) {
		t.Errorf("were to run: %v", missed)
	}
	if again := v.again(); len(again) != 1 || !slices.Equal(again[0].methods, []string{"all", "first" + firstOnly}) {
		t.Errorf("these run again: %v", again)
	}
}
