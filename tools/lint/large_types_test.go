package lint

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"slices"
	"strings"
	"testing"

	"millrace/tools/testkit/must"
)

// typeSize counts what a type declares outside of tests. A struct of the same package that it embeds by value counts with all its
// fields. Any other embedded type is one field.
type typeSize struct{ methods, fields int }

func (s typeSize) exceeds(limit typeSize) bool {
	return s.methods > limit.methods || s.fields > limit.fields
}

// typeLimit is the size above which a type is large.
var typeLimit = typeSize{methods: 60, fields: 40}

// largeTypes has the methods and fields of each large type. These numbers may only fall: new state gets a type of its own.
var largeTypes = map[string]typeSize{
	"broker.Broker":                  {123, 64},
	"broker/adminapi.Handlers":       {70, 18},
	"broker/config.Broker":           {141, 2},
	"broker/coordinatorapi.Handlers": {86, 19},
	"broker/group.Machine":           {180, 19},
	"broker/group/consumer.Group":    {78, 23},
	"broker/internal/heal.Healer":    {89, 16},
	"broker/membership.clustered":    {65, 24},
	"broker/mirror/copier.Copier":    {72, 25},
	"broker/mirror/copier.part":      {23, 61},
	"broker/replica.Partition":       {136, 42},
	"broker/replica.Set":             {63, 44},
	"broker/tier.Manager":            {82, 23},
	"engine.Engine":                  {120, 47},
	"engine.Log":                     {162, 54},
	"engine.Shard":                   {102, 40},
	"engine/dirs.Dirs":               {77, 20},
	"netpoll.Conn":                   {82, 50},
	"netpoll.Loop":                   {46, 55},
	"perf/suite.plan":                {12, 50},
	"perf/suite.suite":               {63, 14},
	"perf/suite.workload":            {4, 47},
	"raft.Image":                     {131, 20},
	"raft.Node":                      {62, 19},
	"raft/controller/plan.round":     {84, 26},
}

func TestLargeTypesDoNotGrow(t *testing.T) {
	for _, problem := range sizeProblems(typeSizes(goFiles(t)), largeTypes) {
		t.Error(problem)
	}
}

func TestSizeRuleCatches(t *testing.T) {
	m, f := typeLimit.methods, typeLimit.fields
	type sizes = map[string]typeSize
	for _, c := range []struct {
		found, listed sizes
		want          string
	}{
		{sizes{"T": {m, f}}, nil, ""},
		{sizes{"T": {m + 1, 1}}, sizes{"T": {m + 1, 1}}, ""},
		{sizes{"T": {m + 1, 0}}, nil, "above the limit"},
		{sizes{"T": {0, f + 1}}, nil, "above the limit"},
		{sizes{"T": {m + 2, 1}}, sizes{"T": {m + 1, 1}}, "has grown"},
		{sizes{"T": {m + 1, 2}}, sizes{"T": {m + 2, 1}}, "has grown"},
		{sizes{"T": {m + 1, 1}}, sizes{"T": {m + 2, 1}}, "has shrunk"},
		{sizes{"T": {m, 1}}, sizes{"T": {m + 1, 1}}, "remove it"},
		{nil, sizes{"T": {m + 1, 1}}, "remove it"},
	} {
		if got := strings.Join(sizeProblems(c.found, c.listed), "\n"); !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%v, listed as %v: %q, want %q", c.found, c.listed, got, c.want)
		}
	}
}

func TestTypesAreMeasuredAcrossFiles(t *testing.T) {
	got := typeSizes([]goFile{
		{path: "p/a.go", folder: "p", text: "package p; type T[K any] struct{ a, b K; error }; func (T[K]) A() {}; type I interface{ A() }"},
		{path: "p/b_amd64.go", folder: "p", text: "package p; func (t *T[K]) B() {}; func F() {}"},
		{path: "p/b_arm64.go", folder: "p", text: "package p; func (t *T[K]) B() {}"},
		{path: "p/c.go", folder: "p", text: "package p; type U struct{ V; named V; q.T }; type V struct{ T[int]; I; *U; c int }"},
		{path: "p/a_test.go", folder: "p", text: "package p; func (t *T[K]) C() {}"},
	})
	if want := (map[string]typeSize{"p.T": {2, 3}, "p.I": {1, 0}, "p.U": {0, 8}, "p.V": {0, 6}}); !maps.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}

// sizeProblems says where the types that were found differ from the list of large ones.
func sizeProblems(found, listed map[string]typeSize) (problems []string) {
	for name := range listed {
		if !found[name].exceeds(typeLimit) {
			problems = append(problems, name+" is gone or no longer large: remove it from largeTypes")
		}
	}
	for name, now := range found {
		was, ok := listed[name]
		switch {
		case !now.exceeds(typeLimit):
		case !ok:
			problems = append(problems, fmt.Sprintf("%s has %+v, above the limit of %+v: split it", name, now, typeLimit))
		case now.exceeds(was):
			problems = append(problems, fmt.Sprintf("%s has grown from %+v to %+v: give what is new a type of its own", name, was, now))
		case now != was:
			problems = append(problems, fmt.Sprintf("%s has shrunk: lower its entry in largeTypes to {%d, %d}", name, now.methods, now.fields))
		}
	}
	slices.Sort(problems)
	return problems
}

// typeSizes measures the types at the top level of the files, by folder and name. What several builds declare counts once.
func typeSizes(files []goFile) map[string]typeSize {
	sizes, methods := map[string]typeSize{}, map[[2]string]bool{}
	structs := map[string][]*ast.StructType{}
	for _, f := range files {
		if strings.HasSuffix(f.path, "_test.go") {
			continue
		}
		ast.Inspect(must.Get(parser.ParseFile(token.NewFileSet(), f.path, f.text, parser.SkipObjectResolution)), func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.File, *ast.GenDecl:
				return true
			case *ast.FuncDecl:
				if n.Recv != nil {
					methods[[2]string{f.folder + "." + firstName(n.Recv.List[0].Type), n.Name.Name}] = true
				}
			case *ast.TypeSpec:
				name := f.folder + "." + n.Name.Name
				switch t := n.Type.(type) {
				case *ast.StructType:
					structs[name] = append(structs[name], t)
				case *ast.InterfaceType:
					sizes[name] = typeSize{methods: max(sizes[name].methods, t.Methods.NumFields())}
				}
			}
			return false
		})
	}
	for name := range structs {
		sizes[name] = typeSize{fields: countFields(structs, name)}
	}
	for method := range methods {
		size := sizes[method[0]]
		size.methods++
		sizes[method[0]] = size
	}
	return sizes
}

// countFields returns the fields of the largest declaration of a struct, with those that it embeds.
func countFields(structs map[string][]*ast.StructType, name string) (most int) {
	folder := name[:strings.LastIndex(name, ".")]
	for _, t := range structs[name] {
		n := t.Fields.NumFields()
		for _, field := range t.Fields.List {
			_, pointer := field.Type.(*ast.StarExpr)
			if inner := folder + "." + firstName(field.Type); field.Names == nil && !pointer && structs[inner] != nil {
				n += countFields(structs, inner) - 1
			}
		}
		most = max(most, n)
	}
	return most
}

// firstName returns the first identifier of an expression, which for a receiver is the name of its type.
func firstName(e ast.Expr) string {
	for n := range ast.Preorder(e) {
		if id, ok := n.(*ast.Ident); ok {
			return id.Name
		}
	}
	return ""
}
