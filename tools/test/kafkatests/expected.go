package main

import (
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// The outcomes of a test. Those in the list are described in doc.go.
const (
	outcomePass      = "pass"
	outcomeInternals = "internals"
	outcomeMissing   = "missing"
	outcomeDiffers   = "differs"
	outcomeFault     = "fault"

	outcomeStart = "start" // told when a test begins
	outcomeFail  = "fail"
	outcomeOff   = "off" // disabled by Kafka
)

// short stands behind "pass" if the short run has the test.
const short = "short"

// expectation is what expected.txt says about a test.
type expectation struct{ outcome, reason string }

// result is how a test ended.
type result struct {
	test, outcome string
	seconds       float64
	reason        string
}

func parseResult(line string) (result, error) {
	part := strings.SplitN(line, "\t", 4)
	if len(part) != 4 {
		return result{}, fmt.Errorf("a line of the JVM's results has no four columns: %q", line)
	}
	seconds, err := strconv.ParseFloat(part[2], 64)
	return result{test: part[1], outcome: part[0], seconds: seconds, reason: part[3]}, err
}

// classOf returns the class of a test.
func classOf(test string) string {
	return test[:max(0, strings.LastIndexByte(test, '.'))]
}

// methodOf returns the method of a test, without the number of its invocation.
func methodOf(test string) string {
	method, _, _ := strings.Cut(test[strings.LastIndexByte(test, '.')+1:], "#")
	return method
}

func readExpected(path string) (map[string]expectation, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	all := map[string]expectation{}
	number := 0
	for line := range strings.Lines(string(text)) {
		number++
		test, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		outcome, reason, _ := strings.Cut(rest, " ")
		switch {
		case !slices.Contains([]string{outcomePass, outcomeInternals, outcomeMissing, outcomeDiffers, outcomeFault}, outcome):
			return nil, fmt.Errorf("%s:%d: %q is no outcome", path, number, outcome)
		case outcome != outcomePass && reason == "":
			return nil, fmt.Errorf("%s:%d: no reason", path, number)
		case all[test].outcome != "":
			return nil, fmt.Errorf("%s:%d: %s is there twice", path, number, test)
		}
		all[test] = expectation{outcome, reason}
	}
	return all, nil
}

func writeExpected(path string, all map[string]expectation) error {
	var b strings.Builder
	for _, test := range slices.Sorted(maps.Keys(all)) {
		b.WriteString(strings.TrimSpace(test+" "+all[test].outcome+" "+all[test].reason) + "\n")
	}
	return os.WriteFile(path, []byte(b.String()), 0o644)
}

// update makes the list say what a run has shown. What is in the list and did not pass keeps its reason; a test that used
// to pass stays expected to. A test that needs Kafka's internals, or checks a difference, keeps its line even if it has passed,
// because it may have won a race: its line must be deleted first.
func update(all map[string]expectation, results []result) {
	for _, r := range results {
		had, listed := all[r.test]
		switch {
		case had.outcome == outcomeInternals || had.outcome == outcomeDiffers:
		case r.outcome == outcomePass && had.outcome != outcomePass:
			all[r.test] = expectation{outcome: outcomePass}
		case r.outcome == outcomePass || r.outcome == outcomeOff || listed:
		case r.outcome == outcomeFail:
			all[r.test] = expectation{outcomeFault, r.reason}
		default:
			all[r.test] = expectation{r.outcome, feature(r.reason)}
		}
	}
}

// features are names for what clients miss, by the beginning of a request's or a resource's name.
var features = []struct{ sign, name string }{
	{"CONSUMER_GROUP", "KIP-848"},
	{"consumerGroupHeartbeat", "KIP-848"},
	{"new CONSUMER", "KIP-848"},
	{"SHARE", "share groups"},
	{"shareGroupHeartbeat", "share groups"},
	{"STREAMS", "streams groups"},
	{"streamsGroupHeartbeat", "streams groups"},
	{"GROUP_CONFIG", "settings of groups"},
	{"CLIENT_METRICS", "client telemetry"},
	{"TELEMETRY", "client telemetry"},
	{"QUOTAS", "quotas"},
	{"SCRAM", "SCRAM"},
	{"ransactions are not supported", "transactions"},
	{"TXN", "transactions"},
}

// feature names what a client has missed as the list does.
func feature(reason string) string {
	for _, f := range features {
		if strings.Contains(reason, f.sign) {
			return f.name
		}
	}
	return reason
}

// choose marks tests for the short run in classes that have none there: of the methods whose tests all pass, the quickest.
func choose(all map[string]expectation, results []result) {
	chosen := map[string]bool{}
	for test, e := range all {
		chosen[classOf(test)] = chosen[classOf(test)] || e.reason == short
	}
	seconds, spoilt := map[string]float64{}, map[string]bool{}
	for _, r := range results {
		method := classOf(r.test) + "." + methodOf(r.test)
		seconds[method] += r.seconds
		spoilt[method] = spoilt[method] || r.outcome != outcomePass || all[r.test].outcome != outcomePass
	}
	best := map[string]string{}
	for _, method := range slices.Sorted(maps.Keys(seconds)) {
		class := classOf(method)
		if had, ok := best[class]; !chosen[class] && !spoilt[method] && (!ok || seconds[method] < seconds[had]) {
			best[class] = method
		}
	}
	for test := range all {
		if best[classOf(test)] == classOf(test)+"."+methodOf(test) {
			all[test] = expectation{outcomePass, short}
		}
	}
}

// readmeCount finds the sentence of README.md that says how many tests pass.
var readmeCount = regexp.MustCompile(`Of the (\d+) integration tests of Apache Kafka that (.*), (\d+) pass`)

// count returns how many tests the list has, and how many of them pass.
func count(all map[string]expectation) (total, passed int) {
	for _, e := range all {
		if e.outcome == outcomePass {
			passed++
		}
	}
	return len(all), passed
}

// readmeOthers finds the line of README.md that says why the other tests do not pass.
var readmeOthers = regexp.MustCompile(`Of the others, .*`)

// others returns that line for a list.
func others(all map[string]expectation) string {
	tests := map[string]int{}
	for _, e := range all {
		tests[e.outcome]++
	}
	var parts []string
	for _, p := range []struct{ outcome, text string }{
		{outcomeMissing, "need missing features"},
		{outcomeInternals, "need the internals of Kafka's JVM"},
		{outcomeDiffers, "check behaviour that [differs on purpose](docs/differences.md)"},
		{outcomeFault, "show a [known fault](tools/test/kafkatests/expected.txt)"},
	} {
		if n := tests[p.outcome]; n > 0 {
			parts = append(parts, fmt.Sprint(n, " ", p.text))
		}
	}
	if last := len(parts) - 1; last > 0 {
		parts[last] = "and " + parts[last]
	}
	return "Of the others, " + strings.Join(parts, ", ") + "."
}

func updateReadme(path string, all map[string]expectation) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	text = readmeOthers.ReplaceAllLiteral(text, []byte(others(all)))
	total, passed := count(all)
	sentence := fmt.Sprintf("Of the %d integration tests of Apache Kafka that $2, %d pass", total, passed)
	return os.WriteFile(path, readmeCount.ReplaceAll(text, []byte(sentence)), 0o644)
}
