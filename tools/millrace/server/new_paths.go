package server

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"millrace/tools/millrace/cli"
)

// pathMistakes are the signs that the name of a directory which does not exist is a slip, each with its explanation.
var pathMistakes = []struct {
	sign *regexp.Regexp
	why  string
}{
	{regexp.MustCompile(`\s(#|//)`), "a comment must be on a line of its own"},
	{regexp.MustCompile(`^["'“„‘]|["'”“’]$`), "quotes would become part of the name"},
	{regexp.MustCompile(`^[\[(]|\]$`), "write a list without brackets"},
	{regexp.MustCompile(`^~`), "only a shell replaces ~, and only at the start of a word: write the whole path"},
	{regexp.MustCompile("\\$[A-Za-z_{(]|`|%[A-Za-z_]+%"), "variables are not replaced here: write the whole path"},
	{regexp.MustCompile(`[*?{}]`), "patterns are not expanded: write each path"},
	{regexp.MustCompile(`^[A-Za-z][A-Za-z0-9]*://`), "write a path, not a URL"},
	{regexp.MustCompile(`[;|\n\t]|[\s\x{a0}:，](\.{0,2}|~)/`), "only commas separate paths"},
	{regexp.MustCompile(`^(log\.dirs?)?[=:]`), "the value begins with a second separator or key"},
	{regexp.MustCompile(`\p{C}`), "it has an invisible character"},
}

// CheckNewPath refuses the path of a directory that is about to be created by a slip. It looks only at the part that does
// not exist yet, so an existing directory may have any name. setting names the path in the error.
func CheckNewPath(setting, path string) error {
	missing := missingPart(path)
	for _, m := range pathMistakes {
		if m.sign.MatchString(missing) {
			return cli.Usagef("%s: the directory %q does not exist, and its name looks like a mistake: %s. If the name is right, create the directory first", setting, path, m.why)
		}
	}
	return nil
}

// missingPart returns the end of a path from its first element that does not exist, or "" if there is none.
func missingPart(path string) string {
	start := 0
	for element := range strings.SplitAfterSeq(path, "/") {
		if _, err := os.Lstat(path[:start+len(element)]); errors.Is(err, fs.ErrNotExist) {
			return path[start:]
		}
		start += len(element)
	}
	return ""
}

// checkDataPaths refuses data directories that the broker would create on another disk than was meant.
func (p *plan) checkDataPaths(values map[string]string) error {
	const setting = "log.dirs (--data-dir)"
	paths := cli.SplitPaths(values["log.dirs"])
	if paths == nil {
		paths = []string{values["log.dir"]}
	}
	for _, path := range paths {
		if _, err := os.Stat("."); err != nil && !filepath.IsAbs(path) {
			return fmt.Errorf("%s: %s is in the working directory, which this user cannot enter (%w): change to another one, or write an absolute path",
				setting, cmp.Or(path, DefaultDataDir), errors.Unwrap(err))
		}
		if err := CheckNewPath(setting, path); err != nil {
			return err
		}
	}
	for _, path := range paths {
		if !filepath.IsAbs(path) && !cli.Exists(path) && slices.ContainsFunc(paths, filepath.IsAbs) {
			p.warnings = append(p.warnings, fmt.Sprintf("%s: %s is created in the working directory, because it does not begin with / as other paths do", setting, path))
		}
		i := slices.IndexFunc(paths, func(outer string) bool { return isInside(path, outer) })
		switch {
		case i < 0:
		case missingPart(path) != "":
			return cli.Usagef("%s: %s does not exist and lies inside %s, so both would be on one disk: write a path on another disk, or mount one there", setting, path, paths[i])
		case onOneDevice(path, paths[i]):
			p.warnings = append(p.warnings, fmt.Sprintf("%s: %s lies inside %s, on the same file system: is its disk mounted?", setting, path, paths[i]))
		}
	}
	return CheckNewPath("millrace.wal.dir (--wal-dir)", values["millrace.wal.dir"])
}

// isInside reports whether a path names something below another one.
func isInside(path, outer string) bool {
	path, errPath := filepath.Abs(path)
	outer, errOuter := filepath.Abs(outer)
	return errPath == nil && errOuter == nil && path != outer && strings.HasPrefix(path, strings.TrimSuffix(outer, "/")+"/")
}

func onOneDevice(a, b string) bool {
	var statA, statB syscall.Stat_t
	return syscall.Stat(a, &statA) == nil && syscall.Stat(b, &statB) == nil && statA.Dev == statB.Dev
}
