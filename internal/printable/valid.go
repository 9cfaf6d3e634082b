package printable

import (
	"iter"
	"strings"
	"unicode/utf8"
)

// Valid returns text with U+FFFD for each byte that is not UTF-8. Clients in C send ids in the encoding that they were given. Java
// replaces such bytes when it reads an id, and sends the result back.
func Valid(text string) string {
	if utf8.ValidString(text) {
		return text
	}
	return string([]rune(text))
}

// Original returns the lowest of the ids that are not UTF-8 and for which Valid returns id, or else id itself.
func Original(id string, ids iter.Seq[string]) string {
	if !strings.Contains(id, "\uFFFD") {
		return id
	}
	found := id
	for other := range ids {
		if other != id && Valid(other) == id && (found == id || other < found) {
			found = other
		}
	}
	return found
}
