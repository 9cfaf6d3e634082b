package main

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

func listed(t *testing.T) map[string]expectation {
	t.Helper()
	all, err := readExpected("expected.txt")
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func TestReadmeSaysHowManyTestsPass(t *testing.T) {
	text, err := os.ReadFile("../../../README.md")
	if err != nil {
		t.Fatal(err)
	}
	total, passed := count(listed(t))
	said := readmeCount.FindStringSubmatch(string(text))
	if said == nil || said[1] != fmt.Sprint(total) || said[3] != fmt.Sprint(passed) {
		t.Errorf("README.md says %q, and the list has %d tests, of which %d pass: make kafka-tests SHORT=1 UPDATE=1 corrects it", said, total, passed)
	}
	if said, want := readmeOthers.FindString(string(text)), others(listed(t)); said != want {
		t.Errorf("README.md says\n%s\nand the list\n%s", said, want)
	}
}

func TestListIsSortedAndShortRunHasEveryClass(t *testing.T) {
	all := listed(t)
	text, err := os.ReadFile("expected.txt")
	if err != nil {
		t.Fatal(err)
	}
	again := filepath.Join(t.TempDir(), "list")
	if err := writeExpected(again, all); err != nil {
		t.Fatal(err)
	}
	if sorted, err := os.ReadFile(again); err != nil || string(sorted) != string(text) {
		t.Errorf("expected.txt is not as the command writes it (%v)", err)
	}
	passes, quick := map[string]bool{}, map[string]bool{}
	for test, e := range all {
		passes[classOf(test)] = passes[classOf(test)] || e.outcome == outcomePass
		quick[classOf(test)] = quick[classOf(test)] || e.reason == short
	}
	for class, ok := range passes {
		if ok && !quick[class] {
			t.Errorf("the short run has no test of %s", class)
		}
	}
}

func TestUpdateKeepsWhatIsKnown(t *testing.T) {
	all := map[string]expectation{
		"p.A.passes":  {outcomePass, short},
		"p.A.fails":   {outcomeMissing, "transactions"},
		"p.A.mended":  {outcomeFault, "hangs"},
		"p.A.notSeen": {outcomePass, ""},
		"p.C.lucky":   {outcomeInternals, "most voters were down"},
	}
	lucky := result{test: "p.C.lucky", outcome: outcomePass}
	update(all, []result{
		lucky,
		{test: "p.A.passes", outcome: outcomeFail, reason: "slow"},
		{test: "p.A.fails", outcome: outcomeFail, reason: "no answer"},
		{test: "p.A.mended", outcome: outcomePass},
		{test: "p.A.disabled", outcome: outcomeOff},
		{test: "p.A.new", outcome: outcomeFail, reason: "wrong offset"},
		{test: "p.A.new#2", outcome: outcomeInternals, reason: "UnifiedLog.read"},
	})
	choose(all, []result{lucky})
	want := map[string]expectation{
		"p.C.lucky":   {outcomeInternals, "most voters were down"},
		"p.A.passes":  {outcomePass, short},
		"p.A.fails":   {outcomeMissing, "transactions"},
		"p.A.mended":  {outcomePass, ""},
		"p.A.notSeen": {outcomePass, ""},
		"p.A.new":     {outcomeFault, "wrong offset"},
		"p.A.new#2":   {outcomeInternals, "UnifiedLog.read"},
	}
	if fmt.Sprint(all) != fmt.Sprint(want) {
		t.Errorf("%v\nwant %v", all, want)
	}
}

func TestChooseTakesTheQuickestMethodThatPassesWhole(t *testing.T) {
	all := map[string]expectation{
		"p.B.had":     {outcomePass, short},
		"p.B.quicker": {outcomePass, ""},
		"p.A.slow":    {outcomePass, ""},
		"p.A.quick":   {outcomePass, ""},
		"p.A.quick#2": {outcomePass, ""},
		"p.A.half":    {outcomePass, ""},
		"p.A.half#2":  {outcomeMissing, "transactions"},
	}
	choose(all, []result{
		{test: "p.B.quicker", outcome: outcomePass, seconds: 1},
		{test: "p.A.slow", outcome: outcomePass, seconds: 9},
		{test: "p.A.quick", outcome: outcomePass, seconds: 2},
		{test: "p.A.quick#2", outcome: outcomePass, seconds: 3},
		{test: "p.A.half", outcome: outcomePass, seconds: 1},
		{test: "p.A.half#2", outcome: outcomeMissing, seconds: 1},
	})
	for test, reason := range map[string]string{"p.B.had": short, "p.B.quicker": "", "p.A.slow": "", "p.A.quick": short, "p.A.quick#2": short, "p.A.half": ""} {
		if all[test].reason != reason {
			t.Errorf("%s: %q, want %q", test, all[test].reason, reason)
		}
	}
}
