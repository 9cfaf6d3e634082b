package calls_test

import (
	"fmt"
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"millrace/internal/testkit/must"
	"millrace/internal/testkit/testcalls"
	"millrace/raft/calls"
)

// A second handler for a number would replace the first one, whose callers would get responses that they cannot read.
func TestNumbersAreDistinctAndAscend(t *testing.T) {
	var before calls.Entry
	for _, e := range calls.Table() {
		if e.Number <= before.Number {
			t.Errorf("%s has the number %d, and %s before it has %d", e.Name, e.Number, before.Name, before.Number)
		}
		before = e
	}
}

func TestEveryCallIsRecorded(t *testing.T) {
	records := testcalls.Recorded()
	for _, e := range calls.Table() {
		for message, encoding := range map[string]calls.Encoding{"request": e.Request, "response": e.Response} {
			prefix := fmt.Sprintf("%d-%s", e.Number, message)
			if encoding != calls.Empty && !slices.ContainsFunc(records, func(r string) bool { return strings.HasPrefix(path.Base(r), prefix) }) {
				t.Errorf("%s has no record %s*.txt; internal/testkit/testcalls/doc.go says how to add it", e.Name, prefix)
			}
		}
	}
	for _, r := range records {
		number, _, _ := strings.Cut(path.Base(r), "-")
		if !slices.ContainsFunc(calls.Table(), func(e calls.Entry) bool { return strconv.Itoa(int(e.Number)) == number }) {
			t.Errorf("the call of the record %s is gone", r)
		}
	}
}

func TestPageHasTheTable(t *testing.T) {
	var want []string
	for _, e := range calls.Table() {
		want = append(want, fmt.Sprintf("| %d | `%s` | %s | %s |", e.Number, e.Name, e.Request, e.Response))
	}
	page := string(must.Get(os.ReadFile("../../docs/internals/cluster-protocol.md")))
	if got := regexp.MustCompile("(?m)^\\| \\d+ \\| `\\w+` \\|(?:[^|\n]*\\|){2}").FindAllString(page, -1); !slices.Equal(got, want) {
		t.Errorf("the rows of docs/internals/cluster-protocol.md must begin as follows:\n%s", strings.Join(want, "\n"))
	}
}
