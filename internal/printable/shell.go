package printable

import (
	"fmt"
	"regexp"
	"strings"
)

var plainWord = regexp.MustCompile(`^[A-Za-z0-9_.:/@+-]+$`)

// ShellFlag returns a flag with its value for a command that a user copies into bash. The shell passes the value on unchanged,
// and runs no part of it.
func ShellFlag(flag, value string) string {
	if strings.HasPrefix(value, "-") {
		return flag + "=" + shellWord(value)
	}
	return flag + " " + shellWord(value)
}

func shellWord(text string) string {
	switch {
	case plainWord.MatchString(text):
		return text
	case Escape(text) == text:
		return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
	}
	var b strings.Builder
	for i := range len(text) {
		if plainWord.MatchString(text[i : i+1]) {
			b.WriteByte(text[i])
		} else {
			fmt.Fprintf(&b, `\x%02x`, text[i])
		}
	}
	return "$'" + b.String() + "'"
}
