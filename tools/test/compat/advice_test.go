package compat

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"text/tabwriter"
)

// Limits of the benchmark.
const (
	// adviceStepsMax is the number of changes after which the advice must have ended.
	adviceStepsMax = 6
	// adviceNoise is the share of its rate that a producer may lose by chance.
	adviceNoise = 0.15
	// adviceRounds is how often a step that seems to lower the rate is measured again, before and after in turn.
	adviceRounds = 5
)

// applications are the programs that get advice, with their library's default settings.
var applications = []struct {
	name string
	application
	// named is the kind that the first advice must have, if the cause is a well-known one.
	named string
}{
	{"one-caller", application{style: "sync", callers: 1, partitions: 3}, "async"},
	{"lingering-caller", application{style: "callers", callers: 1, partitions: 3, lingers: true}, "async"},
	{"16-callers", application{style: "callers", callers: 16, partitions: 3}, ""},
	{"async", application{style: "async", callers: 1, partitions: 3}, ""},
	{"async-100", application{style: "async", callers: 1, partitions: 3, rate: 100}, ""},
	{"keyed", application{style: "async", callers: 1, partitions: 300, keys: 100_000}, ""},
	{"keyed-20000", application{style: "async", callers: 1, partitions: 300, keys: 100_000, rate: 20_000}, ""},
	{"producer-each", application{style: "producer", callers: 1, partitions: 3}, "connections"},
	{"transaction-each", application{style: "transaction", callers: 1, partitions: 3}, "transactions"},
}

// The benchmark follows the advice of `millrace producers` until there is none. Its subtests are LIBRARY/APPLICATION.
func TestAdviceNeverLowersTheRate(t *testing.T) {
	if os.Getenv("TEST_ADVICE") == "" {
		t.Skip("make advice runs this benchmark")
	}
	var rows []string
	for _, library := range adviceLibraries {
		t.Run(library.name, func(t *testing.T) {
			bench := &adviceBench{adviceLibrary: library, command: library.install(t), broker: Broker(t)}
			for _, app := range applications {
				if library.name == "kafka-go" && app.style == "transaction" {
					continue
				}
				t.Run(app.name, func(t *testing.T) {
					named := app.named
					if library.name == "kafka-go" && app.style == "producer" { // Writers share their connections
						named = "async"
					}
					rows = append(rows, library.name+"\t"+app.name+"\t"+bench.follow(t, app.application, named))
				})
			}
		})
	}
	if len(rows) == 0 {
		t.Fatal("nothing was measured")
	}
	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "LIBRARY\tAPPLICATION\tRECORDS/S, AND THE KIND OF EACH CHANGE\n"+strings.Join(rows, "\n"))
	if err := table.Flush(); err != nil {
		t.Error(err)
	}
}

// follow applies each advice in turn, and returns the rates and the kinds of the changes between them.
func (b *adviceBench) follow(t *testing.T, p application, named string) string {
	if p.lingers {
		p.settings = []string{b.longLinger}
	}
	seen := b.measure(t, p)
	if named != "" && seen.Advice.Kind != named {
		t.Errorf("the advice should be of the kind %s: %+v", named, seen.Advice)
	}
	story := fmt.Sprintf("%.0f", seen.Rate)
	for step := 0; ; step++ {
		way := p.choose(seen.Advice)
		if way.Change == "" {
			return story
		}
		next := b.apply(t, p, seen.Advice.Kind, way)
		if step == adviceStepsMax || next.equal(p) {
			t.Errorf("the advice does not end: %s", way.Change)
			return story + ", no end"
		}
		t.Logf("change: %s", way.Change)
		after := b.measure(t, next)
		kind := seen.Advice.Kind
		if after.Rate < (1-adviceNoise)*seen.Rate {
			seen, after = b.compare(t, p, next)
			kind += fmt.Sprintf(" (again from %.0f)", seen.Rate)
			if after.Rate < (1-adviceNoise)*seen.Rate {
				t.Errorf("%s lowers the rate from %.0f to %.0f", way.Change, seen.Rate, after.Rate)
			}
		}
		story += fmt.Sprintf(", %s %.0f", kind, after.Rate)
		p, seen = next, after
	}
}

// compare measures two programs in turn, and returns the measurement of each that has the median rate.
func (b *adviceBench) compare(t *testing.T, first, second application) (measurement, measurement) {
	var seen [2][]measurement
	for range adviceRounds {
		seen[0], seen[1] = append(seen[0], b.measure(t, first)), append(seen[1], b.measure(t, second))
	}
	for _, all := range seen {
		slices.SortFunc(all, func(x, y measurement) int { return cmp.Compare(x.Rate, y.Rate) })
	}
	return seen[0][adviceRounds/2], seen[1][adviceRounds/2]
}
