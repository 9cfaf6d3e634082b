package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestGateRefusesASpinInAnyRound(t *testing.T) {
	for _, c := range []struct {
		shares []float64
		want   string
	}{
		{[]float64{0.02, 0, 0.3}, ""},
		{[]float64{0.02, 0.95, 0.03}, "W1-raw D2 own (0.95)"},
		{[]float64{0.98}, "W1-raw D2 own (0.98)"},
		{nil, "no row"},
	} {
		rounds := []*result{{Row: "W1-raw", System: sysNull, Disk: diskOwn}}
		for _, share := range c.shares {
			rounds = append(rounds, &result{Row: "W1-raw", System: sysD2, Disk: diskOwn, Figures: map[string]float64{emptyTurns: share}})
		}
		err := checkEmptyTurns(joined(rounds))
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("shares %v: %v, want %q", c.shares, err, c.want)
		}
	}
}

// pairsOf returns a row in which a figure of the tested binary has these ratios to that of the other one.
func pairsOf(figure string, ratios ...float64) *rowRecord {
	row := &rowRecord{AllCount: true, Systems: []*systemRecord{{System: sysD2}, {System: sysOther}}}
	for i, ratio := range ratios {
		for _, s := range row.Systems {
			s.Rounds = append(s.Rounds, &result{Figures: map[string]float64{"rate": 1, "us_per_msg": 1, "steal": 2 * stolenMax}})
		}
		row.Systems[0].Rounds[i].set(figure, ratio)
	}
	return row
}

func TestTheVerdictOnSpeed(t *testing.T) {
	same := []float64{0.85, 0.95, 1, 1.05, 1.2}
	broken, lossy := pairsOf("rate", same...), pairsOf("rate", same...)
	broken.Error, lossy.Systems[0].Void = "the broker ended", "a record is missing"
	for name, c := range map[string]struct {
		row  *rowRecord
		want verdict
	}{
		"the same":              {pairsOf("rate", same...), fine},
		"twice the rate":        {pairsOf("rate", 2, 2, 2, 2, 2), fine},
		"half the CPU time":     {pairsOf("us_per_msg", 0.5, 0.5, 0.5, 0.5, 0.5), fine},
		"5 % slower":            {pairsOf("rate", 0.95, 0.95, 0.95, 0.95, 0.95), fine},
		"two stalls in eleven":  {pairsOf("rate", 0.1, 0.2, 1, 1, 1, 1, 1, 1, 1, 1, 1), fine},
		"a third slower":        {pairsOf("rate", 0.55, 0.6, 0.67, 0.7, 0.85), worse},
		"a hundredth":           {pairsOf("rate", 0.01, 0.01, 0.01, 0.01, 0.01), worse},
		"a third more CPU time": {pairsOf("us_per_msg", 1.2, 1.3, 1.33, 1.4, 1.45), worse},
		"too noisy":             {pairsOf("rate", 0.5, 0.8, 1, 1.3, 2), unclear},
		"four pairs":            {pairsOf("rate", 1, 1, 1, 1), unclear},
		"empty slices":          {pairsOf("rate", 0, 0, 0, 0, 0, 0, 1, 1, 1, 1, 1), unclear},
		"no CPU time":           {pairsOf("us_per_msg", 0, 0, 0, 0, 0), unclear},
		"refused records":       {pairsOf("failed", 9, 9, 9, 9, 9), unclear},
		"an error":              {broken, unclear},
		"a lost record":         {lossy, unclear},
		"nothing":               {&rowRecord{}, unclear},
	} {
		if got := judgeSpeed(c.row); got.verdict != c.want {
			t.Errorf("%s: %+v, want %s", name, got, c.want)
		}
	}
}

func TestTheSecondMeasurementDecides(t *testing.T) {
	for _, c := range []struct {
		first  verdict
		loss   float64
		second verdict
		time   bool
		want   string
	}{
		{fine, 1, worse, true, ""},
		{fine, 1.3, worse, true, "W2 is slower"},
		{fine, 1.3, worse, false, ""},
		{worse, 1.5, worse, false, "W2 is slower"},
		{worse, 1.5, fine, true, ""},
		{worse, 1.5, unclear, true, "W2 could not be judged"},
		{unclear, 0, unclear, false, "W2 could not be judged"},
		{unclear, 1, fine, true, ""},
	} {
		rows := []*judgedRow{{"W1", []judgement{{fine, 1, ""}}}, {"W2", []judgement{{c.first, c.loss, ""}}}}
		err := confirmSpeed(rows, func(string) judgement { return judgement{verdict: c.second} }, func() bool { return c.time })
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestANoisyRecordExcusesNeitherAHundredthNorAFailedRun(t *testing.T) {
	const record = "../gate.json"
	for want, spoil := range map[string]func(*result){
		"":                 func(*result) {},
		"own of_null":      func(r *result) { r.Figures["of_null"] /= 100 },
		"own cpu_of_null":  func(r *result) { r.Figures["cpu_of_null"] *= 100 },
		"own sys_per_req":  func(r *result) { r.Figures["sys_per_req"] *= 100 },
		"cannot be judged": func(r *result) { r.Errors = []string{"the broker ended"} },
	} {
		var old gateRecord
		if err := readJSON(record, &old); err != nil {
			t.Fatal(err)
		}
		r := &result{Row: "W2", System: sysD2, Disk: diskOwn, Figures: old.Rows["W2 D2 own"]}
		r.set("us_per_msg", 10)
		r.set(emptyTurns, 0)
		spoil(r)
		file := filepath.Join(t.TempDir(), "result.json")
		text, err := json.Marshal(document{Machine: &machineFacts{Warnings: []string{"noise"}}, Rows: []*result{r}})
		if err := errors.Join(err, os.WriteFile(file, text, 0o600)); err != nil {
			t.Fatal(err)
		}
		err = runGate(t.Context(), []string{"--result", file, "--record", record})
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

func TestACountFailsUnlessChanceOrTheMachineExplainsIt(t *testing.T) {
	record := func(allocs float64) *gateRecord {
		return &gateRecord{Rows: map[string]map[string]float64{"W2 D2 own": {"allocs": allocs}}}
	}
	for name, c := range map[string]struct {
		now, other *gateRecord
		want       int
	}{
		"the code":    {record(3), record(1), 1},
		"chance":      {record(1), record(1), 0},
		"the machine": {record(3), record(3), 0},
		"no figure":   {&gateRecord{}, record(1), 1},
	} {
		if got := confirmed(record(3).worseThan(record(1)), record(1), c.now, c.other); len(got) != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}

func TestFlagsChooseTheHalvesOfTheGate(t *testing.T) {
	for args, want := range map[string]string{
		"--other old":                           fmt.Sprint(speedRows, countedRows),
		"--update":                              fmt.Sprint("[] ", countedRows),
		"--other old --rows W1,W2,W3-64K":       "[W1 W2] [W2 W3-64K]",
		"--other old --rows W2 --only speed":    "[W2] []",
		"--other old --rows Keys --only counts": "the gate has no row Keys",
		"--other old --rows W1,Disks":           "the gate has no row Disks",
		"--update --only speed":                 "the flags leave no row to run",
		"":                                      "--other must name the binary to compare with",
	} {
		g, err := parseGate(strings.Fields(args))
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(cmp.Or(g.speed, &plan{}).rows, g.rows)
		}
		if got != want {
			t.Errorf("%q: %s, want %s", args, got, want)
		}
	}
}
