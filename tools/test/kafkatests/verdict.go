package main

import (
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
)

// errFailed says that tests failed, after the verdict has been printed.
var errFailed = errors.New("tests failed")

// verdict is what a run says about the list of expected outcomes. The maps have a reason for each test.
type verdict struct {
	jobs       []job
	seen       []result
	passed     int
	better     []string          // passed, and were not expected to
	failed     map[string]string // did not pass as expected
	unlisted   map[string]string // did not pass, and are not in the list
	failedOnce map[string]string // failed, and passed when they ran again
	unreached  []string          // expected to pass, and the time was over
}

// judge compares the results of a pass with the list.
func judge(p *pass, expected map[string]expectation) verdict {
	v := verdict{jobs: p.jobs, seen: p.seen, failed: map[string]string{}, unlisted: map[string]string{}, failedOnce: map[string]string{}}
	seen := map[string]bool{}
	for _, res := range p.seen {
		seen[res.test] = true
		had, listed := expected[res.test]
		switch {
		case res.outcome == outcomePass:
			v.passed++
			if had.outcome != outcomePass {
				v.better = append(v.better, res.test)
			}
		case res.outcome == outcomeOff:
		case had.outcome == outcomePass:
			v.failed[res.test] = res.outcome + " " + res.reason
		case !listed:
			v.unlisted[res.test] = res.outcome + " " + res.reason
		}
	}
	for test, e := range expected {
		switch {
		case e.outcome != outcomePass || seen[test] || !slices.ContainsFunc(p.jobs, func(j job) bool { return j.has(test) }):
		case p.ended[classOf(test)]:
			v.failed[test] = "did not run"
		default:
			v.unreached = append(v.unreached, test)
		}
	}
	return v
}

// again returns the jobs that run the failed tests once more.
func (v verdict) again() []job {
	tests := slices.Collect(maps.Keys(v.failed))
	for test, reason := range v.unlisted {
		if strings.HasPrefix(reason, outcomeFail) {
			tests = append(tests, test)
		}
	}
	methods := map[string][]string{}
	for _, test := range tests {
		class, method := classOf(test), methodOf(test)
		if slices.ContainsFunc(v.jobs, func(j job) bool { return j.class == class && slices.Contains(j.methods, method+firstOnly) }) {
			method += firstOnly
		}
		if !slices.Contains(methods[class], method) {
			methods[class] = append(methods[class], method)
		}
	}
	var jobs []job
	for _, class := range slices.Sorted(maps.Keys(methods)) {
		slices.Sort(methods[class])
		jobs = append(jobs, job{class: class, methods: methods[class]})
	}
	return jobs
}

// after returns the verdict once the failed tests have run again: a test has failed unless it passed then.
func (v verdict) after(second verdict) verdict {
	v.seen = append(v.seen, second.seen...)
	v.better = append(v.better, second.better...)
	passed := map[string]bool{}
	for _, res := range second.seen {
		passed[res.test] = res.outcome == outcomePass
	}
	for _, failures := range []map[string]string{v.failed, v.unlisted} {
		for test, reason := range failures {
			next, failedAgain := second.failed[test]
			switch {
			case passed[test]:
				v.passed++
				v.failedOnce[test] = reason
				delete(failures, test)
			case failedAgain:
				failures[test] = reason + "\n    and then " + next
			case slices.Contains(second.unreached, test):
				failures[test] = reason + "\n    and the time was over before it ran again"
			}
		}
	}
	return v
}

// record writes what has been seen into the list, and the numbers into the README.
func (v verdict) record(expected map[string]expectation) error {
	update(expected, v.seen)
	choose(expected, v.seen)
	if err := writeExpected(filepath.Join(here, "expected.txt"), expected); err != nil {
		return err
	}
	return updateReadme("README.md", expected)
}

// clean reports whether there is nothing to look up in the logs.
func (v verdict) clean() bool {
	return len(v.failed)+len(v.failedOnce)+len(v.unlisted) == 0
}

func (v verdict) print() {
	report("passed unexpectedly (UPDATE=1 records it; if it is listed as internals or differs, delete its line first)", v.better)
	report("did not pass, and is not in the list (UPDATE=1 adds it)", lines(v.unlisted))
	report("not reached in time, which is no failure", v.unreached)
	report("failed at first, and not when it ran again, which is no failure", lines(v.failedOnce))
	report("FAILED", lines(v.failed))
}

// String is the last line of a run.
func (v verdict) String() string {
	return fmt.Sprintf("%d passed, %d failed", v.passed, len(v.failed))
}

func lines(reasons map[string]string) []string {
	var all []string
	for test, reason := range reasons {
		all = append(all, test+": "+reason)
	}
	return all
}

func report(title string, tests []string) {
	if len(tests) > 0 {
		slices.Sort(tests)
		fmt.Printf("\n%s:\n  %s\n", title, strings.Join(tests, "\n  "))
	}
}
