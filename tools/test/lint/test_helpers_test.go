package lint

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestTestsUseTheSharedHelpersAndFixedSeeds(t *testing.T) {
	files := goFiles(t)
	for _, nested := range []string{"tools/test/compat", "tools/dist"} {
		files = append(files, goFilesOf(t, filepath.Join(root, nested))...)
	}
	for _, f := range files {
		if !strings.HasSuffix(f.path, "_test.go") && f.folder != "internal/testkit/testcluster" || f.folder == "internal/testkit/testseed" {
			continue
		}
		for _, complaint := range testComplaints(t, f.path, f.text) {
			t.Error(complaint)
		}
	}
}

func TestRulesForTestsCatch(t *testing.T) {
	for code, want := range map[string]string{
		`func eventually(t *testing.T) {}`:                                     "internal/testkit/eventually",
		`func must(t *testing.T, err error) {}`:                                "internal/testkit/must",
		`func (n *node) must(err error) {}`:                                    "internal/testkit/must",
		`func f() { must := func(err error) {} }`:                              "internal/testkit/must",
		`func f() { seed := uint64(time.Now().UnixNano()) }`:                   "clock",
		`func f() { o.seed = time.Now().Unix() }`:                              "clock",
		`var r = rand.New(rand.NewPCG(uint64(time.Now().UnixNano()), 1))`:      "clock",
		`var n = rand.IntN(3)`:                                                 "global generator",
		`func f() { rapid.Check(t, property) }`:                                "testseed.Rapid",
		`func f() { rapid.Check(testseed.Rapid(t), property) }`:                "",
		`func f() { seed, r := testseed.Get(t), rand.New(rand.NewPCG(1, 2)) }`: "",
		`func (m *mirror) must(r Request) Response {}`:                         "",
	} {
		got := strings.Join(testComplaints(t, "a_test.go", "package a\nimport \"math/rand/v2\"\n"+code), "\n")
		if (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want a complaint with %q", code, got, want)
		}
	}
}

var (
	seedName      = regexp.MustCompile(`(?i)seed$`)
	seededSource  = regexp.MustCompile(`^rand\.New(PCG|ChaCha8|Source)$`)
	mathRandPaths = []string{`"math/rand"`, `"math/rand/v2"`}
)

// testComplaints returns what a test file does instead of using internal/testkit/eventually, internal/testkit/must and internal/testkit/testseed.
func testComplaints(t *testing.T, path, text string) (complaints []string) {
	t.Helper()
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, path, text, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	mathRand := slices.ContainsFunc(file.Imports, func(i *ast.ImportSpec) bool { return i.Name == nil && slices.Contains(mathRandPaths, i.Path.Value) })
	for n := range ast.Preorder(file) {
		if why := complaintAbout(n, mathRand); why != "" {
			complaints = append(complaints, fmt.Sprintf("%s: %s", positions.Position(n.Pos()), why))
		}
	}
	return complaints
}

// complaintAbout judges one node. mathRand says that the name rand is not crypto/rand in its file.
func complaintAbout(n ast.Node, mathRand bool) string {
	const fromClock = "a seed from the clock cannot be replayed: use internal/testkit/testseed"
	switch n := n.(type) {
	case *ast.FuncDecl:
		if n.Recv == nil || n.Type.Results == nil { // a method with results does more than these helpers
			return privateHelper(n.Name.Name)
		}
	case *ast.AssignStmt:
		for i, left := range n.Lhs {
			name := types.ExprString(left)
			if why := privateHelper(name); why != "" {
				return why
			}
			if i < len(n.Rhs) && seedName.MatchString(name) && readsClock(n.Rhs[i]) {
				return fromClock
			}
		}
	case *ast.CallExpr:
		switch name := types.ExprString(n.Fun); {
		case seededSource.MatchString(name) && readsClock(n):
			return fromClock
		case mathRand && strings.HasPrefix(name, "rand.") && !strings.HasPrefix(name, "rand.New"):
			return "the global generator has a new seed in every run: use testseed.Rand"
		case (name == "rapid.Check" || name == "rapid.MakeCheck") && !strings.HasPrefix(types.ExprString(n.Args[0]), "testseed.Rapid("):
			return "rapid takes a new seed in every run: use rapid.Check(testseed.Rapid(t), ...)"
		}
	}
	return ""
}

func privateHelper(name string) string {
	if name == "must" || name == "eventually" {
		return "use internal/testkit/" + name
	}
	return ""
}

func readsClock(e ast.Expr) bool { return strings.Contains(types.ExprString(e), "time.Now()") }
