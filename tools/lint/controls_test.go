package lint

import (
	"go/ast"
	"go/build"
	"go/constant"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// releasedSwitches type-checks package disabledrules as a release builds it, and returns what it declares.
func releasedSwitches(t *testing.T) *types.Scope {
	t.Helper()
	release := build.Default
	release.BuildTags = []string{"uring"}
	pkg, err := release.ImportDir(filepath.Join(root, "engine/disabledrules"), 0)
	if err != nil {
		t.Fatal(err)
	}
	positions := token.NewFileSet()
	var files []*ast.File
	for _, name := range pkg.GoFiles {
		file, err := parser.ParseFile(positions, filepath.Join(pkg.Dir, name), nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, file)
	}
	checked, err := new(types.Config).Check(pkg.Name, positions, files, nil) // without an importer, any import is an error
	if err != nil {
		t.Fatal(err)
	}
	if checked.Scope().Len() == 0 {
		t.Fatal("the package declares nothing: the rule would hold for nothing")
	}
	return checked.Scope()
}

// A constant cannot be set by a flag, a variable, a setting or a stray write, and the compiler drops the code behind it.
func TestReleasedBinaryHasNoSwitchThatDisablesARule(t *testing.T) {
	switches := releasedSwitches(t)
	for _, name := range switches.Names() {
		if c, ok := switches.Lookup(name).(*types.Const); !ok || c.Val() != constant.MakeBool(false) {
			t.Errorf("without -tags broken, disabledrules.%s must be the constant false", name)
		}
	}
	for _, f := range goFiles(t) {
		if !strings.HasSuffix(f.path, "_test.go") && f.folder != "engine/disabledrules" && brokenConstraint.MatchString(f.text) {
			t.Errorf("%s depends on the tag broken: use a switch of package disabledrules", f.path)
		}
	}
}

var (
	brokenConstraint = regexp.MustCompile(`(?m)^//go:build .*\bbroken\b`)
	switchUse        = regexp.MustCompile(`\bdisabledrules\.(\w+)`)
)

// A switch that the product does not read disables nothing, and one that no test sets proves nothing.
func TestEverySwitchHasItsNegativeControl(t *testing.T) {
	read, set, variables := map[string]bool{}, map[string]bool{"Any": true}, ""
	for _, f := range goFiles(t) {
		if f.path == "engine/disabledrules/rules_broken.go" {
			variables = strings.Join(strings.Fields(f.text), " ")
		}
		for _, m := range switchUse.FindAllStringSubmatch(f.text, -1) {
			if !strings.HasSuffix(f.path, "_test.go") {
				read[m[1]] = true
			} else if strings.HasPrefix(f.text, "//go:build broken\n") { // make controls finds its tests by this line
				set[m[1]] = true
			}
		}
	}
	for _, name := range releasedSwitches(t).Names() {
		if !read[name] || !set[name] {
			t.Errorf("disabledrules.%s: read by the product: %t, set by a test with the tag broken: %t", name, read[name], set[name])
		}
		if line := name + ` = named("` + name + `")`; name != "Any" && !strings.Contains(variables, " "+line) {
			t.Errorf("engine/disabledrules/rules_broken.go lacks %s", line)
		}
	}
}
