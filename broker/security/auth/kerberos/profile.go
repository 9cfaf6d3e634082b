package kerberos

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

	"millrace/internal/textfile"
)

// profile is a parsed krb5.conf, in the order of the files. The parser of gokrb5 does not follow includes, and refuses
// values that distributions ship, such as "dns_canonicalize_hostname = fallback".
type profile []relation

// relation is a line NAME = VALUE. Its path has the section, the names of the braces around the line, and NAME.
type relation struct {
	path  []string
	value string
}

// Limits of a krb5.conf, which also end includes that form a circle.
const (
	profileFilesMax = 1000
	profileDepthMax = 8
)

// readProfile reads a krb5.conf with its includes. If path is empty, it reads those of the system's files that exist.
func readProfile(path string) (profile, error) {
	paths := []string{path}
	if path == "" {
		paths = slices.DeleteFunc(filepath.SplitList(cmp.Or(os.Getenv("KRB5_CONFIG"), "/etc/krb5.conf")), func(p string) bool {
			_, err := os.Stat(p)
			return p == os.DevNull || errors.Is(err, fs.ErrNotExist)
		})
	}
	r := &profileReader{}
	for _, path := range paths {
		if err := r.file(path); err != nil {
			return nil, fmt.Errorf("krb5.conf: %w", err)
		}
	}
	return r.all, nil
}

// get returns the first value with a path, which takes precedence; "" if there is none.
func (p profile) get(path ...string) string {
	for _, r := range p {
		if slices.Equal(r.path, path) {
			return r.value
		}
	}
	return ""
}

func (p profile) defaultRealm() string { return p.get("libdefaults", "default_realm") }

// qualify adds the default realm to a principal that has no realm.
func (p profile) qualify(principal string) (string, error) {
	if strings.Contains(principal, "@") {
		return principal, nil
	}
	if realm := p.defaultRealm(); realm != "" {
		return principal + "@" + realm, nil
	}
	return "", fmt.Errorf("the principal %s has no realm, and krb5.conf has no default_realm: write %[1]s@REALM", principal)
}

// profileReader collects the relations of several files.
type profileReader struct {
	all   profile
	files int
}

func (r *profileReader) file(path string) error {
	if r.files++; r.files > profileFilesMax {
		return fmt.Errorf("%s: more than %d files are included, or a file includes itself", path, profileFilesMax)
	}
	content, err := readFile(path)
	if err != nil {
		return err
	}
	return parseProfile(path, string(content), func(line relation) { r.all = append(r.all, line) }, r.include)
}

// includedName matches the files of a directory that MIT Kerberos includes.
var includedName = regexp.MustCompile(`^([\w-]+|[^.].*\.conf)$`)

// include follows a directive. It skips what does not exist: containers often get a host's krb5.conf without its
// directories.
func (r *profileReader) include(path string, directory bool) error {
	paths := []string{path}
	if directory {
		entries, err := os.ReadDir(path)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		paths = nil
		for _, e := range entries {
			if includedName.MatchString(e.Name()) && !e.IsDir() {
				paths = append(paths, filepath.Join(path, e.Name()))
			}
		}
	}
	for _, path := range paths {
		if err := r.file(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// parseProfile passes on the relations and the includes of one file. It skips lines that are neither.
func parseProfile(file, text string, add func(relation), include func(path string, directory bool) error) error {
	var path []string
	opening := "" // the name in the line before, if its brace may follow in this one
	for i, line := range strings.Split(textfile.Decode([]byte(text)), "\n") {
		line = strings.TrimSpace(line)
		name, value, isRelation := strings.Cut(line, "=")
		name, value = strings.TrimRight(name, "* \t"), strings.TrimSpace(value)
		switch words := strings.Fields(line); {
		case line == "" || line[0] == '#' || line[0] == ';':
		case line[0] == '[':
			section, _, _ := strings.Cut(line[1:], "]")
			path = []string{section}
		case line[0] == '{':
			path = append(path, opening)
		case line[0] == '}':
			path = path[:max(len(path)-1, min(len(path), 1))]
		case textfile.Check(line) != nil && (isRelation && !strings.HasPrefix(value, "{") || strings.HasPrefix(line, "include")):
			return fmt.Errorf("%s:%d: %w", file, i+1, textfile.Check(line))
		case !isRelation && len(words) > 1 && (words[0] == "include" || words[0] == "includedir"):
			if err := include(strings.TrimSpace(line[len(words[0]):]), words[0] == "includedir"); err != nil {
				return err
			}
		case !isRelation:
		case value == "":
			opening = name
		case value[0] == '{':
			path = append(path, name)
		case len(path) < profileDepthMax:
			add(relation{append(slices.Clone(path), name), strings.Trim(value, `"`)})
		}
	}
	return nil
}
