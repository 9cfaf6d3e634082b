package printable

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Escape returns text as one line. Control characters, invisible formatting characters and bytes that are not UTF-8 are
// written as in Go's string literals. Backslashes stay, so escaping twice changes nothing.
func Escape(text string) string { return escape(text, "") }

// escape is Escape for all characters but those in kept.
func escape(text, kept string) string {
	var b strings.Builder
	for text != "" {
		r, size := utf8.DecodeRuneInString(text)
		if invalid := r == utf8.RuneError && size == 1; invalid || !unicode.IsGraphic(r) && !strings.ContainsRune(kept, r) {
			b.WriteString(strings.Trim(strconv.Quote(text[:size]), `"`))
		} else {
			b.WriteString(text[:size])
		}
		text = text[size:]
	}
	return b.String()
}

// codePoint matches the escapes of Label.
var codePoint = regexp.MustCompile(`\\(u[0-9a-f]{4}|U[0-9a-f]{8})`)

// Label returns text as the value of a Prometheus label, without the quotes around it. That format has escapes only for
// the backslash, the quote and the line feed, so other control characters become the text \u001b. Text that looks like
// such an escape has its backslash escaped in the same way, so that two names never share a series.
func Label(text string) string {
	if strings.Contains(text, `\`) {
		text = codePoint.ReplaceAllString(text, `\u005c$1`)
	}
	var b strings.Builder
	for _, r := range strings.ToValidUTF8(text, "\uFFFD") {
		switch {
		case r == '\\', r == '"':
			b.WriteString(`\` + string(r))
		case r == '\n':
			b.WriteString(`\n`)
		case unicode.IsGraphic(r):
			b.WriteRune(r)
		case r <= 0xffff:
			fmt.Fprintf(&b, `\\u%04x`, r)
		default:
			fmt.Fprintf(&b, `\\U%08x`, r)
		}
	}
	return b.String()
}

// ParseLabel is the reverse of Label, for a value with its quotes.
func ParseLabel(quoted string) (string, error) {
	text, err := strconv.Unquote(quoted)
	return codePoint.ReplaceAllStringFunc(text, func(escape string) string {
		r, _, _, err := strconv.UnquoteChar(escape, 0)
		if err != nil { // a surrogate, which Label does not write
			return escape
		}
		return string(r)
	}), err
}
