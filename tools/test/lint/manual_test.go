package lint

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	quotedMessage = regexp.MustCompile("(?m)^\\| `([^`]+)` \\|")
	stringLiteral = regexp.MustCompile(`"(?:[^"\\\n]|\\.)*"`)
	namedMetric   = regexp.MustCompile("`(millrace_[a-z0-9_]+)[`{]")
	flagSetting   = regexp.MustCompile("(?m)^\\| (`--.*`) \\| `([a-z.]+)` \\|$")
	heading       = regexp.MustCompile(`(?m)^#+ (.*)$`)
	notInAnchor   = regexp.MustCompile(`[^a-z0-9 _-]`)
	verbatim      = regexp.MustCompile("(?s:```.*?```)|`[^`\n]*`") // code, in which Markdown has no links
	link          = regexp.MustCompile(`\]\(([^):#]*)(?:#([^)]+))?\)`)
)

// manual returns the text of each page, by its path below the root.
func manual(t *testing.T) map[string]string {
	t.Helper()
	paths := []string{"README.md", "CHANGELOG.md", "BENCHMARKS.md", "CONTRIBUTING.md", "SECURITY.md", "perf/README.md"}
	err := fs.WalkDir(os.DirFS(root), "docs", func(path string, _ fs.DirEntry, err error) error {
		if strings.HasSuffix(path, ".md") {
			paths = append(paths, path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	pages := map[string]string{}
	for _, path := range paths {
		text, err := os.ReadFile(filepath.Join(root, path))
		if err != nil {
			t.Fatal(err)
		}
		pages[path] = string(text)
	}
	return pages
}

// matches returns the submatches of pattern in text, and fails the test if there are none.
func matches(t *testing.T, pattern *regexp.Regexp, text string) [][]string {
	t.Helper()
	all := pattern.FindAllStringSubmatch(text, -1)
	if len(all) == 0 {
		t.Fatalf("nothing on the page matches %s", pattern)
	}
	return all
}

// Operators search the troubleshooting page for the text in their log, so a reworded message must change there too.
func TestTroubleshootingQuotesRealMessages(t *testing.T) {
	var literals []string
	for _, f := range goFiles(t) {
		if !strings.HasSuffix(f.path, "_test.go") {
			literals = append(literals, stringLiteral.FindAllString(f.text, -1)...)
		}
	}
	source := strings.Join(literals, "\n")
	for _, m := range matches(t, quotedMessage, manual(t)["docs/troubleshooting.md"]) {
		pattern := strings.ReplaceAll(regexp.QuoteMeta(m[1]), `\.\.\.`, `.*`)
		if !regexp.MustCompile(pattern).MatchString(source) {
			t.Errorf("docs/troubleshooting.md quotes %q, which no message contains", m[1])
		}
	}
}

func TestJMXPageNamesRealMetrics(t *testing.T) {
	has := present(t)
	for _, m := range matches(t, namedMetric, manual(t)["docs/reference/jmx-metrics.md"]) {
		if !has["metric "+m[1]] {
			t.Errorf("docs/reference/jmx-metrics.md names %s, which docs/reference/metrics.md lacks", m[1])
		}
	}
}

func TestFlagTableNamesRealFlagsAndSettings(t *testing.T) {
	has := present(t)
	for _, m := range matches(t, flagSetting, manual(t)["docs/configuration.md"]) {
		if !has["setting "+m[2]] {
			t.Errorf("docs/configuration.md names the setting %s, which does not exist", m[2])
		}
		for flag := range strings.SplitSeq(strings.ReplaceAll(m[1], "`", ""), ", ") {
			if line := "flag millrace raft-cluster " + flag; !has[line] && !inherits(has, line) {
				t.Errorf("docs/configuration.md names the flag %s, which does not exist", flag)
			}
		}
	}
}

// hasAnchor reports whether a heading of the page has this anchor, as GitHub derives it.
func hasAnchor(text, anchor string) bool {
	for _, m := range heading.FindAllStringSubmatch(text, -1) {
		if strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-") == anchor {
			return true
		}
	}
	return false
}

func TestLinksOfTheManualResolve(t *testing.T) {
	pages := manual(t)
	for path, text := range pages {
		for _, m := range link.FindAllStringSubmatch(verbatim.ReplaceAllString(text, ""), -1) {
			target, anchor := path, m[2]
			if m[1] != "" {
				target = filepath.Join(filepath.Dir(path), m[1])
			}
			if _, err := os.Stat(filepath.Join(root, target)); err != nil {
				t.Errorf("%s links to %s, which does not exist", path, target)
			} else if page, ok := pages[target]; ok && anchor != "" && !hasAnchor(page, anchor) {
				t.Errorf("%s links to %s#%s, which is not a heading there", path, target, anchor)
			}
		}
	}
}
