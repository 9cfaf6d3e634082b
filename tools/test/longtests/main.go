// Longtests prints the arguments with which go test runs the tests that -short skips or shortens: a -run flag, and the
// directories that have such tests. make check uses it, so that it does not repeat the tests that make test has run in full.
//
//	go test $(go run ./tools/test/longtests DIRECTORY...)
//
// A test counts if it refers to testing.Short, directly or through other declarations of its directory. Declarations are
// matched by name only, which may select too many tests but never too few.
package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

func main() {
	var tests, dirs []string
	for _, dir := range os.Args[1:] {
		found, err := longTests(dir)
		if err != nil {
			fmt.Fprintln(os.Stderr, "longtests:", err)
			os.Exit(1)
		}
		if len(found) > 0 {
			tests, dirs = append(tests, found...), append(dirs, dir)
		}
	}
	if len(dirs) > 0 {
		fmt.Printf("-run=^(%s)$ %s\n", strings.Join(tests, "|"), strings.Join(dirs, " "))
	}
}

// short stands for testing.Short among the names of declarations.
const short = "testing.Short"

var testName = regexp.MustCompile(`^(Test|Fuzz|Example)`)

// longTests returns the sorted names of the tests in dir that depend on testing.Short.
func longTests(dir string) (tests []string, err error) {
	users, names, err := references(dir)
	if err != nil {
		return nil, err
	}
	long := map[string]bool{}
	for next := users[short]; len(next) > 0; next = next[1:] {
		if name := next[0]; !long[name] {
			long[name] = true
			next = append(next, users[name]...)
		}
	}
	for _, name := range names {
		if testName.MatchString(name) && name != "TestMain" && (long[name] || long["TestMain"] || long["init"]) {
			tests = append(tests, name)
		}
	}
	slices.Sort(tests)
	return tests, nil
}

// references returns the declarations of dir's test files, and for each name the declarations that mention it.
func references(dir string) (users map[string][]string, names []string, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, nil, err
	}
	users = map[string][]string{}
	declare := func(name string, declaration ast.Node) {
		names = append(names, name)
		for _, used := range mentions(declaration) {
			users[used] = append(users[used], name)
		}
	}
	for _, entry := range entries {
		path := filepath.Join(dir, entry.Name())
		if filepath.Ext(path) != ".go" {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, nil, err
		}
		if !strings.HasSuffix(path, "_test.go") {
			if slices.Contains(mentions(file), short) {
				return nil, nil, fmt.Errorf("%s uses %s, whose callers in other packages cannot be found; move the call to a test file", path, short)
			}
			continue
		}
		ast.Inspect(file, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.FuncDecl:
				declare(n.Name.Name, n)
			case *ast.ValueSpec:
				for _, name := range n.Names {
					declare(name.Name, n)
				}
			default:
				return true
			}
			return false
		})
	}
	return users, names, nil
}

// mentions returns all identifiers below a node, and short for each testing.Short.
func mentions(node ast.Node) (names []string) {
	for n := range ast.Preorder(node) {
		switch n := n.(type) {
		case *ast.Ident:
			names = append(names, n.Name)
		case *ast.SelectorExpr:
			if x, ok := n.X.(*ast.Ident); ok && x.Name+"."+n.Sel.Name == short {
				names = append(names, short)
			}
		}
	}
	return names
}
