package lint

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"millrace/internal/testkit/must"
)

var (
	declaredTest = regexp.MustCompile(`(?m)^func ((?:Test|Fuzz|Benchmark)\w*)\(`)
	// A test in a table, with the package that is said in front of it, if one is.
	namedTest = regexp.MustCompile("(?:([a-z/]+) )?`((?:Test|Fuzz|Benchmark)[A-Z]\\w*)`")
)

// rulesFolder is the package that a part of the page is about, as its heading says.
var rulesFolder = regexp.MustCompile("^## .*\\(`([a-z/]+)`\\)$")

// The tables of rules name the tests that hold them. A renamed or removed test would leave a rule without one. A test without a
// package is of the last package that its row names before it, or of the one that the heading names.
func TestEveryTestThatHoldsARuleIsThere(t *testing.T) {
	folders := map[string][]string{} // of each test's name
	for _, f := range goFiles(t) {
		if strings.HasSuffix(f.path, "_test.go") {
			for _, m := range declaredTest.FindAllStringSubmatch(f.text, -1) {
				folders[m[1]] = append(folders[m[1]], strings.TrimSuffix(f.folder, "/e2e")) // those are tests of broker
			}
		}
	}
	text, err := os.ReadFile(filepath.Join(root, "docs/internals/replication-rules.md"))
	if err != nil {
		t.Fatal(err)
	}
	found, own := 0, ""
	for row := range strings.Lines(string(text)) {
		if m := rulesFolder.FindStringSubmatch(strings.TrimSpace(row)); m != nil {
			own = m[1]
		}
		if !strings.HasPrefix(row, "|") {
			continue
		}
		last := own
		for _, m := range namedTest.FindAllStringSubmatch(row, -1) {
			found++
			said, name := m[1], m[2]
			if said != "" {
				last = said
			}
			if !slices.ContainsFunc(folders[name], func(f string) bool {
				return f == last || strings.HasSuffix(f, "/"+last) || said == "" && f == own
			}) {
				t.Errorf("there is no %s in %s", name, last)
			}
		}
	}
	if found == 0 {
		t.Error("the page names no test: the rules would hold for nothing")
	}
}

// namedSwitch matches an exported Go name, which on the page is that of a test or a switch. It leaves out Kafka's error codes.
var namedSwitch = regexp.MustCompile("`([A-Z][a-z][A-Za-z]*)`")

// The tables of rules name their negative controls by their switches, which only package disabledrules describes.
func TestEverySwitchThatARuleNamesIsThere(t *testing.T) {
	switches := allSwitches(t)
	for _, m := range matches(t, namedSwitch, manual(t)["docs/internals/replication-rules.md"]) {
		if !namedTest.MatchString(m[0]) && !slices.Contains(switches, m[1]) {
			t.Errorf("package disabledrules has no switch %s", m[1])
		}
	}
}

// The other pages of the internals name tests too, without their packages.
func TestEveryTestThatTheInternalsNameIsThere(t *testing.T) {
	declared := map[string]bool{}
	for _, f := range goFiles(t) {
		for _, m := range declaredTest.FindAllStringSubmatch(f.text, -1) {
			declared[m[1]] = true
		}
	}
	for _, page := range must.Get(filepath.Glob(filepath.Join(root, "docs/internals/*.md"))) {
		for _, m := range namedTest.FindAllStringSubmatch(string(must.Get(os.ReadFile(page))), -1) {
			if !declared[m[2]] {
				t.Errorf("%s names %s, which does not exist", filepath.Base(page), m[2])
			}
		}
	}
}
