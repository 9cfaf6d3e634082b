//go:build broken

package disabledrules

import (
	"fmt"
	"os"
	"slices"
	"strings"
)

// Any reports whether a test has disabled a rule.
var Any bool

// Disable sets a switch until the test ends. The switches are not synchronized: the test must not be parallel, and must call
// Disable before it starts anything.
func Disable(t interface{ Cleanup(func()) }, rule *bool) {
	wasSet, wasAny := *rule, Any
	*rule, Any = true, true
	t.Cleanup(func() { *rule, Any = wasSet, wasAny })
}

// named reports whether MILLRACE_BROKEN lists a switch, and warns if it does.
func named(name string) bool {
	listed := slices.Contains(strings.Split(os.Getenv("MILLRACE_BROKEN"), ","), name)
	if listed {
		fmt.Fprintf(os.Stderr, "BROKEN ON PURPOSE: %s\n", name)
	}
	return listed
}
