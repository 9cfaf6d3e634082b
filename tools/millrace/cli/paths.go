package cli

import (
	"os"
	"slices"
	"strings"
)

// PathList is the value of a flag that may be repeated. The first use replaces the default.
type PathList struct {
	Paths []string
	Given bool
}

// Set implements pflag.Value.
func (l *PathList) Set(path string) error {
	if !l.Given {
		l.Paths, l.Given = nil, true
	}
	l.Paths = append(l.Paths, path)
	return nil
}

// String implements pflag.Value.
func (l *PathList) String() string { return strings.Join(l.Paths, ",") }

// Type implements pflag.Value.
func (*PathList) Type() string { return "string" }

// Repeatable marks the value as one that a second use of its flag adds to.
func (*PathList) Repeatable() {}

// Last returns the last path, or "" if there is none.
func (l *PathList) Last() string {
	if len(l.Paths) == 0 {
		return ""
	}
	return l.Paths[len(l.Paths)-1]
}

// SplitPaths returns the different paths of a list with commas.
func SplitPaths(list string) (paths []string) {
	for path := range strings.SplitSeq(list, ",") {
		if path = strings.TrimSpace(path); path != "" && !slices.Contains(paths, path) {
			paths = append(paths, path)
		}
	}
	return paths
}

// Exists reports whether a file or directory exists.
func Exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
