// Testreport prints the output of go test -json as go test without -v would, and adds the lines that say SKIPPED. Without -v, go test
// hides those, and the summary would not show what a machine has left untested.
//
//	go test -json PACKAGE... | go run ./tools/test/testreport
package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
)

func main() {
	if err := report(os.Stdin, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "testreport:", err)
		os.Exit(1)
	}
}

// event is a line of go test -json.
type event struct{ Action, Package, Test, Output string }

// testedPackage has the output of a package that has not ended.
type testedPackage struct {
	lines   []event
	passed  map[string]bool // the tests that have passed or were skipped
	skipped []string
}

// report prints each package when it ends.
func report(in io.Reader, out io.Writer) error {
	packages := map[string]*testedPackage{}
	lines := bufio.NewScanner(in)
	lines.Buffer(nil, 1<<26)
	for lines.Scan() {
		var e event
		switch {
		case json.Unmarshal(lines.Bytes(), &e) != nil:
			fmt.Fprintln(out, lines.Text())
		case e.Package == "": // the compiler's
			fmt.Fprint(out, e.Output)
		default:
			if packages[e.Package] == nil {
				packages[e.Package] = &testedPackage{passed: map[string]bool{}}
			}
			if p := packages[e.Package]; p.add(e) {
				fmt.Fprint(out, p.text(e.Action))
				delete(packages, e.Package)
			}
		}
	}
	for _, p := range packages { // go test was interrupted
		fmt.Fprint(out, p.text("fail"))
	}
	return lines.Err()
}

// add takes an event, and reports whether it has ended the package.
func (p *testedPackage) add(e event) (ended bool) {
	switch e.Action {
	case "output":
		if i := strings.Index(e.Output, "SKIPPED"); i >= 0 && !slices.Contains(p.skipped, e.Output[i:]) {
			p.skipped = append(p.skipped, e.Output[i:])
		}
		if !strings.HasPrefix(e.Output, "=== ") {
			p.lines = append(p.lines, e)
		}
	case "pass", "skip":
		p.passed[e.Test] = true
		return e.Test == ""
	case "fail":
		return e.Test == ""
	}
	return false
}

// text returns what is shown of a package that has ended with an action. A test that has not ended counts as failed.
func (p *testedPackage) text(action string) string {
	var b strings.Builder
	for _, e := range p.lines {
		if action == "fail" && !p.passed[e.Test] || action == "pass" && e.Test == "" && strings.HasPrefix(e.Output, "ok ") {
			b.WriteString(e.Output)
		}
	}
	for _, line := range p.skipped {
		b.WriteString("    " + strings.TrimSpace(line) + "\n")
	}
	return b.String()
}
