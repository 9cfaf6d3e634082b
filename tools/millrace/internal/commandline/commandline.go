package commandline

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"millrace/tools/millrace/cli"
)

const (
	// AnnotationBare has the value of a flag that is followed by no value. pflag's NoOptDefVal would not accept a value after a space.
	AnnotationBare = "millrace_bare"
	// AnnotationMayBeEmpty marks the flags for which an empty value is usual.
	AnnotationMayBeEmpty = "millrace_may_be_empty"
)

// Line is a command line that is ready for cobra.
type Line struct {
	Command *cobra.Command
	Args    []string
	Notices []string // they quote no value other than a flag's name, since values may be secret
}

// Read prepares the arguments of root. It leaves unknown commands and flags for cobra to refuse. It fails only if --dry-run has
// become the value of another flag, because the command would then make changes.
func Read(root *cobra.Command, args []string) (Line, error) {
	var l Line
	l.Command, l.Args = findCommand(root, args)
	if l.Command.HasSubCommands() && (l.Command != root || len(args) > 0 && !isFlag(args[0])) {
		return l, nil
	}
	values := map[*pflag.Flag][]string{}
	for i := 0; i < len(l.Args) && l.Args[i] != "--"; i++ {
		for _, u := range uses(l.Command, l.Args[i]) {
			if u.open {
				var err error
				if u.value, i, err = l.takeValue(u.flag, i); err != nil {
					return l, err
				}
			}
			if before := values[u.flag]; len(before) == 1 && before[0] != u.value && !Repeatable(u.flag) {
				l.notef("--%s is given more than once, and only its last value is used", u.flag.Name)
			}
			values[u.flag] = slices.Compact(append(values[u.flag], u.value))
		}
	}
	return l, nil
}

// Repeatable reports whether a flag keeps all of its values.
func Repeatable(f *pflag.Flag) bool {
	switch f.Value.(type) {
	case pflag.SliceValue, interface{ Repeatable() }:
		return true
	}
	return false
}

// takeValue returns the value of the flag at the end of the word Args[i], and the index of the last word that the flag uses.
func (l *Line) takeValue(f *pflag.Flag, i int) (value string, last int, err error) {
	atEnd := i+1 == len(l.Args)
	if bare := f.Annotations[AnnotationBare]; bare != nil && (atEnd || isFlag(l.Args[i+1])) {
		l.Args[i] += "=" + bare[0]
		return bare[0], i, nil
	}
	if atEnd {
		return "", i, nil
	}
	value = l.Args[i+1]
	name, _, _ := strings.Cut(value, "=")
	switch {
	case name == "--dry-run" && lookUp(l.Command, "dry-run") != nil:
		err = cli.Usagef("--%s needs a value, and --dry-run follows it: nothing was done", f.Name)
	case longFlag.MatchString(name), len(name) == 2 && len(uses(l.Command, name)) > 0:
		l.notef("--%s takes %s for its value, so that is not read as a flag; write --%[1]s=VALUE if this is meant", f.Name, name)
	case value == "" && f.Annotations[AnnotationMayBeEmpty] == nil:
		l.notef("the value of --%s is empty; write --%[1]s= if this is meant", f.Name)
	}
	return value, i + 1, err
}

func (l *Line) notef(format string, args ...any) {
	l.Notices = append(l.Notices, fmt.Sprintf(format, args...))
}

var longFlag = regexp.MustCompile(`^--[a-z][a-z0-9.-]*$`)

func isFlag(word string) bool { return len(word) > 1 && word[0] == '-' }

// use is one occurrence of a flag.
type use struct {
	flag  *pflag.Flag
	value string
	open  bool // the value is the next word
}

// uses returns the flags of cmd in one word, by pflag's rules. It stops at an unknown flag.
func uses(cmd *cobra.Command, word string) (all []use) {
	if !isFlag(word) {
		return nil
	}
	if long, ok := strings.CutPrefix(word, "--"); ok {
		name, value, attached := strings.Cut(long, "=")
		switch f := lookUp(cmd, name); {
		case f == nil:
			return nil
		case attached:
			return []use{{flag: f, value: value}}
		default:
			return []use{{flag: f, value: f.NoOptDefVal, open: f.NoOptDefVal == ""}}
		}
	}
	for rest := word[1:]; rest != ""; rest = rest[1:] {
		switch f := flagsOf(cmd).ShorthandLookup(rest[:1]); {
		case f == nil:
			return all
		case len(rest) > 2 && rest[1] == '=':
			return append(all, use{flag: f, value: rest[2:]})
		case f.NoOptDefVal == "":
			return append(all, use{flag: f, value: rest[1:], open: len(rest) == 1})
		default:
			all = append(all, use{flag: f, value: f.NoOptDefVal})
		}
	}
	return all
}

func lookUp(cmd *cobra.Command, name string) *pflag.Flag { return flagsOf(cmd).Lookup(name) }

// flagsOf returns the flags of cmd with those that it inherits.
func flagsOf(cmd *cobra.Command) *pflag.FlagSet {
	cmd.InheritedFlags() // adds them to Flags
	return cmd.Flags()
}
