package lint

import (
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"millrace/tools/testkit/must"
)

// firstFreeMethod is raft.FirstFreeMethod.
const firstFreeMethod = 16

var (
	// methodNumber matches a method of the cluster port. With iota it also matches the rest of the constant block.
	methodNumber = regexp.MustCompile(`(\w+)(?: +uint16)? += raft\.FirstFreeMethod(?: \+ (\d+))?(?: \+ iota\n([^)]*))?`)
	nextMethod   = regexp.MustCompile(`(?m)^\t(\w+)`)
	raftMethod   = regexp.MustCompile(`\b(method\w+) +uint16 = (\d+)`)
	servedMethod = regexp.MustCompile(`(?:\bport|Port\(\))\.Serve\(([^,]+),`)
)

// portMethod is the constant of a method of the cluster port.
type portMethod struct {
	number       int
	folder, name string
}

func portMethods(files []goFile) (all []portMethod) {
	for _, f := range files {
		if strings.HasSuffix(f.path, "_test.go") {
			continue
		}
		if f.folder == "raft" {
			for _, m := range raftMethod.FindAllStringSubmatch(f.text, -1) {
				all = append(all, portMethod{must.Get(strconv.Atoi(m[2])), f.folder, m[1]})
			}
		}
		if !strings.Contains(f.text, "raft.FirstFreeMethod") {
			continue
		}
		for _, m := range methodNumber.FindAllStringSubmatch(f.text, -1) {
			offset, _ := strconv.Atoi(m[2]) // no number means 0
			all = append(all, portMethod{firstFreeMethod + offset, f.folder, m[1]})
			for i, next := range nextMethod.FindAllStringSubmatch(m[3], -1) {
				all = append(all, portMethod{firstFreeMethod + offset + 1 + i, f.folder, next[1]})
			}
		}
	}
	return all
}

// A second handler for a number would replace the first one, whose callers would get responses that they cannot read.
func TestMethodsOfTheClusterPortHaveDistinctNumbers(t *testing.T) {
	owners := map[int]portMethod{}
	for _, m := range portMethods(goFiles(t)) {
		if other, taken := owners[m.number]; taken {
			t.Errorf("%s.%s and %s.%s both have the number %d", other.folder, other.name, m.folder, m.name, m.number)
		}
		owners[m.number] = m
	}
	if len(owners) < 22 {
		t.Errorf("only %d methods were found in the source", len(owners))
	}
}

func TestEveryMethodOfTheClusterPortIsRecorded(t *testing.T) {
	recorded := map[int]bool{}
	for _, path := range must.Get(filepath.Glob(filepath.Join(root, "tools/testkit/testcalls/testdata/*/*-response*.txt"))) {
		number, _, _ := strings.Cut(filepath.Base(path), "-")
		recorded[must.Get(strconv.Atoi(number))] = true
	}
	for _, m := range portMethods(goFiles(t)) {
		if !recorded[m.number] {
			t.Errorf("%s.%s (%d) has no recorded bytes; tools/testkit/testcalls/doc.go says how to add them", m.folder, m.name, m.number)
		}
		delete(recorded, m.number)
	}
	for number := range recorded {
		t.Errorf("the method %d of a release is gone", number)
	}
}

// A method whose number is written in another way would escape the two tests above.
func TestOnlyKnownMethodsAreServed(t *testing.T) {
	files, known := goFiles(t), map[string]bool{}
	for _, m := range portMethods(files) {
		known[m.folder+"."+m.name] = true
	}
	for _, f := range files {
		if strings.HasSuffix(f.path, "_test.go") || !strings.Contains(f.text, ".Serve(") {
			continue
		}
		for _, m := range servedMethod.FindAllStringSubmatch(f.text, -1) {
			if parameter := strings.Contains(f.text, m[1]+" uint16,"); !parameter && !known[f.folder+"."+m[1]] {
				t.Errorf("%s serves %s, which is no constant of the form raft.FirstFreeMethod + N", f.path, m[1])
			}
		}
	}
}
