package lint

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"millrace/internal/testkit/must"
)

// surface is what the manual of the last release offers, one line each: commands, flags, variables, settings, metrics, HTTP routes
// and API versions.
const surface = "testdata/surface.txt"

var recordSurface = flag.Bool("surface", false, "record the surface of this tree, for a release")

var (
	commandHead = regexp.MustCompile("^## `(.*)`$")
	flagLine    = regexp.MustCompile(`^ +(?:-\w, )?--([a-z0-9-]+)`)
	variable    = regexp.MustCompile(`\$(MILLRACE_[A-Z_]+)`)
	settingHead = regexp.MustCompile("^### `([^`]+)`")
	metricRow   = regexp.MustCompile("^\\| `([a-z0-9_]+)` \\|")
	route       = regexp.MustCompile(`Handle(?:Func)?\("(?:GET |POST )?(/[a-z/]*)`)
	postRoute   = regexp.MustCompile(`post\("([a-z-]+)"`)
	apiRow      = regexp.MustCompile(`^\| (\d+) \| (\w+) \| (\d+)(?:-(\d+))? \| [\d-]+ \|`)
)

func page(t *testing.T, name string) []string {
	text, err := os.ReadFile(filepath.Join(root, "docs/reference", name))
	if err != nil {
		t.Fatal(err)
	}
	return strings.Split(string(text), "\n")
}

// present is the surface of this tree, from the reference pages. Other tests hold these against the code.
func present(t *testing.T) map[string]bool {
	has := map[string]bool{}
	command, flags := "", map[string][]string{}
	for _, line := range page(t, "commands.md") {
		if m := commandHead.FindStringSubmatch(line); m != nil {
			command = m[1]
			has["command "+command] = true
		}
		if m := flagLine.FindStringSubmatch(line); m != nil {
			flags[command] = append(flags[command], m[1])
		}
		for _, m := range variable.FindAllStringSubmatch(line, -1) {
			has["variable "+m[1]] = true
		}
	}
	for command, names := range flags {
		for _, name := range names {
			has["flag "+command+" --"+name] = true
		}
	}
	for _, line := range page(t, "settings.md") {
		if m := settingHead.FindStringSubmatch(line); m != nil {
			has["setting "+m[1]] = true
		}
	}
	for _, line := range page(t, "metrics.md") {
		if m := metricRow.FindStringSubmatch(line); m != nil {
			has["metric millrace_"+m[1]] = true
		}
	}
	for _, f := range goFiles(t) {
		if f.folder != "tools/millrace/admin" {
			continue
		}
		for _, m := range route.FindAllStringSubmatch(f.text, -1) {
			has["route "+m[1]] = true
		}
		for _, m := range postRoute.FindAllStringSubmatch(f.text, -1) {
			has["route /cluster/"+m[1]] = true
		}
	}
	return has
}

// versions are those of each API, by its number.
func versions(t *testing.T) map[string][2]int {
	out := map[string][2]int{}
	for _, line := range page(t, "kafka-apis.md") {
		if m := apiRow.FindStringSubmatch(line); m != nil {
			low, _ := strconv.Atoi(m[3])
			high := low
			if m[4] != "" {
				high, _ = strconv.Atoi(m[4])
			}
			out[m[1]] = [2]int{low, high}
		}
	}
	return out
}

// inherits reports whether a flag belongs to a command above the one that the line names.
func inherits(has map[string]bool, line string) bool {
	command, flag, ok := strings.Cut(line, " --")
	for ok {
		last := strings.LastIndexByte(command, ' ')
		if last < 0 {
			return false
		}
		if command = command[:last]; has[command+" --"+flag] {
			return true
		}
	}
	return false
}

func writeSurface(t *testing.T, has map[string]bool) {
	lines := slices.Collect(maps.Keys(has))
	for _, line := range page(t, "kafka-apis.md") {
		if m := apiRow.FindStringSubmatch(line); m != nil {
			lines = append(lines, fmt.Sprintf("api %s %s %s-%s", m[1], m[2], m[3], cmp.Or(m[4], m[3])))
		}
	}
	slices.Sort(lines)
	must.OK(t, os.WriteFile(surface, []byte(strings.Join(lines, "\n")+"\n"), 0o644))
}

// TestNothingThatAReleaseOfferedIsGone keeps users' scripts, files and dashboards working.
func TestNothingThatAReleaseOfferedIsGone(t *testing.T) {
	has, apis := present(t), versions(t)
	for line := range strings.Lines(string(must.Get(os.ReadFile(surface)))) {
		line = strings.TrimSpace(line)
		if api, ok := strings.CutPrefix(line, "api "); ok {
			f := strings.Fields(api) // number, name, versions
			low, high, _ := strings.Cut(f[2], "-")
			from, _ := strconv.Atoi(low)
			to, _ := strconv.Atoi(high)
			if now, there := apis[f[0]]; !there || now[0] > from || now[1] < to {
				t.Errorf("%s is served in versions %v", api, now)
			}
		} else if !has[line] && !inherits(has, line) {
			t.Errorf("%s is gone", line)
		}
	}
	if *recordSurface && !t.Failed() {
		writeSurface(t, has)
	}
}
