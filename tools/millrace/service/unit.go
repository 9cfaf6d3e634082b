package service

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

// Unit is a service of systemd, with its drop-in files applied.
type Unit struct {
	Name      string
	User      string            // empty for root
	Variables map[string]string // with those of its environment files, and STATE_DIRECTORY
	writable  []string          // nil if the unit may write everywhere
	after     []string          // units that start before it
	filter    string            // SystemCallFilter with its groups expanded; "~" begins a list of denied calls
}

// showTimeout bounds the call of systemctl.
const showTimeout = time.Minute

// Read describes the unit with this name.
func Read(ctx context.Context, name string) (*Unit, error) {
	ctx, cancel := context.WithTimeout(ctx, showTimeout)
	defer cancel()
	out, err := exec.CommandContext(ctx, "systemctl", "show", "--property",
		"LoadState,User,Environment,EnvironmentFiles,StateDirectory,ProtectSystem,ReadWritePaths,After,SystemCallFilter", "--", name).Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		err = errors.New(strings.TrimSpace(string(exit.Stderr)))
	}
	if err != nil {
		return nil, fmt.Errorf("systemctl show %s: %w", name, err)
	}
	return parse(name, string(out))
}

// parse reads the output of systemctl show.
func parse(name, shown string) (*Unit, error) {
	properties := map[string]string{}
	var files []string
	for line := range strings.Lines(shown) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		if properties[key] = value; key == "EnvironmentFiles" && value != "" { // one line for each
			files = append(files, value)
		}
	}
	if properties["LoadState"] != "loaded" {
		return nil, fmt.Errorf("the service %s is %s", name, strings.ReplaceAll(properties["LoadState"], "-", " "))
	}
	u := &Unit{Name: name, User: properties["User"], Variables: map[string]string{}, after: words(properties["After"])}
	u.filter = properties["SystemCallFilter"]
	state := "/var/lib/" + properties["StateDirectory"]
	if properties["StateDirectory"] != "" {
		u.Variables["STATE_DIRECTORY"] = state
	}
	if properties["ProtectSystem"] == "strict" {
		u.writable = []string{}
		for _, path := range append(words(properties["ReadWritePaths"]), u.Variables["STATE_DIRECTORY"]) {
			if path = strings.TrimLeft(path, "-+"); path != "" {
				u.writable = append(u.writable, path)
			}
		}
	}
	for _, assignment := range words(properties["Environment"]) {
		u.set(assignment)
	}
	for _, file := range files {
		path, optional := strings.CutSuffix(strings.TrimSuffix(file, " (ignore_errors=no)"), " (ignore_errors=yes)")
		text, err := os.ReadFile(path)
		if err != nil && (!optional || !errors.Is(err, fs.ErrNotExist)) {
			return nil, fmt.Errorf("the variables of the service %s: %w", name, err)
		}
		for line := range strings.Lines(string(text)) {
			if line = strings.TrimSpace(line); line != "" && line[0] != '#' && line[0] != ';' {
				u.set(line)
			}
		}
	}
	return u, nil
}

func (u *Unit) set(assignment string) {
	if name, value, ok := strings.Cut(assignment, "="); ok {
		u.Variables[strings.TrimSpace(name)] = unquote(strings.TrimSpace(value))
	}
}

var word = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|\S+`)

// words splits a list of systemctl, which quotes the entries that have spaces or backslashes.
func words(list string) []string {
	all := word.FindAllString(list, -1)
	for i, w := range all {
		all[i] = unquote(w)
	}
	return all
}

var escaped = regexp.MustCompile("\\\\([\"\\\\`$])")

func unquote(s string) string {
	switch {
	case len(s) < 2 || s[0] != s[len(s)-1]:
	case s[0] == '"':
		return escaped.ReplaceAllString(s[1:len(s)-1], "$1")
	case s[0] == '\'':
		return s[1 : len(s)-1]
	}
	return s
}

// MayWrite reports whether the unit's sandbox lets it write below an absolute path.
func (u *Unit) MayWrite(path string) bool {
	return u.writable == nil || slices.ContainsFunc(u.writable, func(dir string) bool {
		below, err := filepath.Rel(dir, path)
		return err == nil && filepath.IsLocal(below)
	})
}

// MayCall reports whether the unit's filter allows a system call.
func (u *Unit) MayCall(name string) bool {
	list, denies := strings.CutPrefix(u.filter, "~")
	for entry := range strings.FieldsSeq(list) {
		if call, _, hasError := strings.Cut(entry, ":"); call == name {
			return !denies && !hasError
		}
	}
	return denies || list == ""
}

// WaitsFor reports whether the unit starts after the mount at a path.
func (u *Unit) WaitsFor(mountPoint string) bool {
	return slices.Contains(u.after, MountUnit(mountPoint))
}

// MountUnit returns the name of the unit of a mount point, as systemd-escape --path --suffix=mount does.
func MountUnit(mountPoint string) string {
	var name strings.Builder
	path := strings.Trim(filepath.Clean(mountPoint), "/")
	if path == "" {
		return "-.mount"
	}
	for i, c := range []byte(path) {
		switch {
		case c == '/':
			name.WriteByte('-')
		case c == '_' || c == ':' || c == '.' && i > 0 || '0' <= c && c <= '9' || 'a' <= c|0x20 && c|0x20 <= 'z':
			name.WriteByte(c)
		default:
			fmt.Fprintf(&name, `\x%02x`, c)
		}
	}
	return name.String() + ".mount"
}
