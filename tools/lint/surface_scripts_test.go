package lint

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"millrace/tools/testkit/must"
)

var (
	makeRule    = regexp.MustCompile(`(?m)^([a-z][a-z0-9 -]*):(?:[^=]|$)`)
	usageText   = regexp.MustCompile(`(?s)<<'TEXT'\n.*?\nTEXT\n`)
	casePattern = regexp.MustCompile(`(?m)^ *[-'][-a-z0-9'|=* ]*\)`)
	longFlag    = regexp.MustCompile(`--[a-z][a-z0-9-]*`)
	goFlag      = regexp.MustCompile(`\.(?:\w*Var\([^,]+, |(?:String|Bool|Int|Int64|Float64|Duration|Func)\()"([a-z][a-z0-9-]*)", `)
)

// developerSurface returns the make targets, the flags of perf/suite, and the scripts in perf with their flags. A script has a flag if
// it parses the flag itself, or if its usage names a flag of perf/suite and it passes its arguments on.
func developerSurface(t *testing.T) map[string]bool {
	has := map[string]bool{}
	for _, m := range makeRule.FindAllStringSubmatch(string(must.Get(os.ReadFile(filepath.Join(root, "Makefile")))), -1) {
		for target := range strings.FieldsSeq(m[1]) {
			has["target "+target] = true
		}
	}
	for _, f := range goFilesOf(t, filepath.Join(root, "perf/suite")) {
		if strings.HasSuffix(f.path, "_test.go") {
			continue
		}
		for _, m := range goFlag.FindAllStringSubmatch(f.text, -1) {
			has["flag perf/suite --"+m[1]] = true
		}
	}
	for _, path := range must.Get(filepath.Glob(filepath.Join(root, "perf/*.sh"))) {
		script, text := "perf/"+filepath.Base(path), string(must.Get(os.ReadFile(path)))
		has["script "+script] = true
		for _, name := range longFlag.FindAllString(strings.Join(casePattern.FindAllString(text, -1), " "), -1) {
			has["flag "+script+" "+name] = true
		}
		for _, name := range longFlag.FindAllString(usageText.FindString(text), -1) {
			if has["flag perf/suite "+name] && strings.Contains(text, `"$@"`) {
				has["flag "+script+" "+name] = true
			}
		}
	}
	return has
}
