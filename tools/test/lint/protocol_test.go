package lint

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	rawCall = regexp.MustCompile(`(?:\bport|Port\(\))\.(?:Serve|Call)\(|calls\.Entry\{`)
	// A private tag is two bytes, the first of which is M.
	privateTag = regexp.MustCompile(`\b0x4d[0-9a-f]{2}\b`)
	listedTag  = regexp.MustCompile("(?m)^\\| (0x4d[0-9a-f]{2}) \\|[^|]*\\| `([a-z/]+)` \\|")
)

// A call that bypasses the table would escape its tests.
func TestCallsGoThroughTheTable(t *testing.T) {
	for _, f := range goFiles(t) {
		if f.folder != "raft/calls" && !strings.HasSuffix(f.path, "_test.go") && rawCall.MatchString(f.text) {
			t.Errorf("%s has %s: use a calls.Method with an entry of the table", f.path, rawCall.FindString(f.text))
		}
	}
}

func TestPrivateTagsAreDistinctAndListed(t *testing.T) {
	var used, listed []string
	for _, f := range goFiles(t) {
		if within(f.folder, "broker") && !strings.HasSuffix(f.path, "_test.go") {
			for _, tag := range privateTag.FindAllString(f.text, -1) {
				used = append(used, tag+" "+f.folder)
			}
		}
	}
	seen := map[string]bool{}
	for _, m := range matches(t, listedTag, manual(t)["docs/internals/cluster-protocol.md"]) {
		if seen[m[1]] {
			t.Errorf("the tag %s is used twice", m[1])
		}
		seen[m[1]], listed = true, append(listed, m[1]+" "+m[2])
	}
	if slices.Sort(used); !slices.Equal(used, listed) {
		t.Errorf("docs/internals/cluster-protocol.md lists the tags %q, and the code has %q", listed, used)
	}
}
