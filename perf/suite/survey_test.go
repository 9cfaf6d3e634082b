package main

import (
	"strings"
	"testing"

	"millrace/tools/millrace/bench"
)

// fastSurvey returns a report in which every load has figures of the greatest plausible width.
func fastSurvey() *surveyReport {
	r := &surveyReport{document: &document{Machine: &machineFacts{Warnings: []string{"noise"}}}, device: 12_345}
	add := func(title string) {
		figures := map[string]float64{"rate": 123_456_789, "mb": 12_345, "p99": 1_234_567, "verified": 1}
		r.findings = append(r.findings, finding{&result{Title: title, Figures: figures}, &bench.Limit{Cause: bench.CauseChecks, What: "checks", Because: "they ran"}, false})
	}
	for _, load := range surveyLoads() {
		if add(load.title); load.consumers > 0 {
			add("one consumer of these")
		}
	}
	return r
}

func TestTheSummaryFitsOneScreen(t *testing.T) {
	const width, height = 80, 24
	r := fastSurvey()
	screen := r.screen("perf/out/20260101-120000")
	lines := strings.Split(screen, "\n")
	for _, line := range lines {
		if len(line) > width || len(lines) > height {
			t.Fatalf("%d lines, and %q has %d characters", len(lines), line, len(line))
		}
	}
	if !strings.Contains(screen, "flushed up to 123,000,000 records/s and up to 12,300 MB/s") || !strings.Contains(screen, "checks of batches") || r.failure() != nil {
		t.Errorf("%s%v", screen, r.failure())
	}
}

func TestTheSummaryNamesTheFollowerAndCountsOnlyBytesThatWereSent(t *testing.T) {
	r := fastSurvey()
	r.findings[0].sentUnknown, r.findings[0].Figures["mb"] = true, 99_999
	r.findings[1].limit = &bench.Limit{Cause: bench.CauseFollower, What: "the follower on node 3"}
	if screen := r.screen("out"); !strings.Contains(screen, "up to 12,300 MB/s") || !strings.Contains(screen, "replication, node 3\n") {
		t.Error(screen)
	}
}

func TestAFailedLoadHasNoFiguresAndFailsTheSurvey(t *testing.T) {
	r := fastSurvey()
	r.remote, r.findings = true, r.findings[:2]
	r.findings[0].mark(markVoid + ": lost or wrong records")
	r.findings[1].Errors, r.findings[1].Figures = []string{"dial secret.example: refused"}, nil
	for _, text := range []string{r.screen("out"), r.page()} {
		if strings.Contains(text, "123,000,000") || strings.Count(text, "FAILED") != 2 || strings.Contains(text, "secret.example") {
			t.Error(text)
		}
	}
	if err := r.failure(); err == nil || !strings.Contains(err.Error(), "lost or wrong") || !strings.Contains(err.Error(), "refused") {
		t.Errorf("the survey ends with %v", err)
	}
}

func TestFlagsSelectTheSurvey(t *testing.T) {
	for args, want := range map[string]string{
		"--quick": "survey", "--brokers a:1": "survey", "--quick --rows W1": "rows", "--quick --cluster": "rows", "--quick --rounds 3": "rows", "": "rows",
		"--brokers a:1 --rows W1": "--brokers runs only", "--quick --replicas 3": "need --brokers",
	} {
		got := "rows"
		if o, err := parseOptions(strings.Fields(args)); err != nil {
			got = err.Error()
		} else if o.survey {
			got = "survey"
		}
		if !strings.Contains(got, want) {
			t.Errorf("%q: %s, want %s", args, got, want)
		}
	}
}
