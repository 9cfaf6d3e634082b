package config

import (
	"regexp"
	"slices"
	"strings"
)

// Variable is a setting from the environment of a container, which counts as a line after those of the file.
type Variable struct {
	// Name is the variable's name, for messages.
	Name           string
	Setting, Value string
	// Default is set if the value applies only unless the file or another variable has the setting.
	Default bool
}

// withVariables appends a line for each variable that applies.
func withVariables(lines []property, variables []Variable) []property {
	for _, defaults := range []bool{false, true} {
		for _, v := range variables {
			if v.Default == defaults && (!v.Default || !slices.ContainsFunc(lines, func(l property) bool { return l.key == v.Setting })) {
				lines = append(lines, property{v.Setting, v.Value, place{variable: v.Name}})
			}
		}
	}
	return lines
}

// continuation is the end of a line that continues in the next one, after the pairs of backslashes that precede it.
var continuation = regexp.MustCompile(`(\\\\)|\\\r?\n[ \t\f]*`)

// PropertyValue returns what a text means after the equals sign of a properties file, except that it keeps line breaks.
func PropertyValue(text string) (string, error) {
	value, err := unescape(continuation.ReplaceAllString(text, "$1"))
	return strings.TrimFunc(value, isBlank), err
}

// Matters reports whether a name is that of a broker setting which is supported, or which a file must not have.
func Matters(name string) bool {
	u := entryFor(name)
	return find(name) != nil || u != nil && u.verdict == refuse
}
