package cli

import (
	"fmt"
	"io"
	"regexp"
	"strings"

	"millrace/broker/config"
	"millrace/internal/printable"
)

// WithoutControls escapes what a terminal would obey. Any client of the source can name a group.
func WithoutControls(text string) string { return printable.Escape(text) }

// NumberOf returns "1 topic" or "2 topics".
func NumberOf[N int | int64](n N, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprint(n, " ", noun)
}

// SomeOf lists the first few names.
func SomeOf(names []string) string {
	const most = 5
	if len(names) <= most {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
}

// Notef prints a notice: one line about something that may be a mistake. A notice changes neither what a command does nor
// its exit code, and it is left out when the client lacks the permission to find out.
func Notef(w io.Writer, format string, args ...any) {
	Linef(w, "note: "+format, args...)
}

// Suggestion returns the end of a sentence that proposes the nearest of some names, or nothing if none is near.
func Suggestion(name string, names []string) string {
	if near := config.Nearest(name, names); near != "" {
		return "; did you mean " + near + "?"
	}
	return ""
}

// WordsOf returns the text of a broker's optional message.
func WordsOf(message *string) string {
	if message == nil {
		return ""
	}
	return *message
}

// Quoted is a word for a shell.
func Quoted(word string) string {
	if word == "" || PlainWord.MatchString(word) {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}

// PlainWord matches a word that a shell takes without quotes.
var PlainWord = regexp.MustCompile(`^[a-zA-Z0-9._,:=/@+-]+$`)

// Linef prints exactly one line, whatever its arguments contain.
func Linef(w io.Writer, format string, args ...any) {
	fmt.Fprintln(w, printable.Escape(fmt.Sprintf(format, args...)))
}
