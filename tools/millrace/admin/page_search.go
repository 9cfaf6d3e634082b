package admin

import (
	"bytes"
	"encoding/hex"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"millrace/engine/batch"
)

// recordFilter selects the records that contain a text or have it as their key, and the dead letters of the group with an id.
// Either may be empty. The filter is for one goroutine.
func recordFilter(text string, isKey bool, group string) func(key, value []byte, headers []batch.RecordHeader) bool {
	trimmed := strings.TrimSpace(text)
	if trimmed == "" && group == "" {
		return nil
	}
	ofGroup := func(h batch.RecordHeader) bool {
		return h.Key == deadLetterGroupHeader && groupID(string(h.Value)) == group
	}
	keys := []string{text, trimmed, `"` + trimmed + `"`} // the last is a string that has been decoded
	wanted, exact := appendFolded(nil, []byte(trimmed)), []byte(trimmed)
	compact := withoutLayout(wanted)
	var folded []byte
	hasText := func(b []byte) bool {
		if bytes.Contains(b, exact) {
			return true
		}
		folded = appendFolded(folded[:0], b)
		return bytes.Contains(folded, wanted) || len(compact) < len(wanted) && bytes.Contains(folded, compact)
	}
	inHeader := func(h batch.RecordHeader) bool { return hasText([]byte(h.Key)) || hasText(h.Value) }
	return func(key, value []byte, headers []batch.RecordHeader) bool {
		switch {
		case group != "" && !slices.ContainsFunc(headers, ofGroup):
			return false
		case isKey:
			return slices.ContainsFunc(keys, func(k string) bool { return k == string(key) })
		default:
			return hasText(key) || hasText(value) || slices.ContainsFunc(headers, inHeader)
		}
	}
}

var jsonLayout = regexp.MustCompile(`(":)\s+|([,{])\s+(")`)

// withoutLayout removes the spaces that the page adds around the names in JSON, if a text has such a name.
func withoutLayout(text []byte) []byte {
	if !bytes.Contains(text, []byte(`":`)) {
		return text
	}
	return jsonLayout.ReplaceAll(text, []byte("$1$2$3"))
}

// appendFolded appends text in lower case, with characters in place of JSON's \u escapes. Bytes that are not UTF-8 stay.
func appendFolded(out, text []byte) []byte {
	for len(text) > 0 {
		c := text[0]
		if c < utf8.RuneSelf && c != '\\' {
			if 'A' <= c && c <= 'Z' {
				c += 'a' - 'A'
			}
			out, text = append(out, c), text[1:]
			continue
		}
		r, size := nextCharacter(text)
		if size == 1 {
			out = append(out, c)
		} else {
			out = utf8.AppendRune(out, unicode.ToLower(unicode.ToUpper(r))) // some letters have two lower forms
		}
		text = text[size:]
	}
	return out
}

// nextCharacter reads an escape, a pair of them, or UTF-8.
func nextCharacter(text []byte) (r rune, size int) {
	const escapeBytes = len(`\u0000`)
	unit := func(text []byte) rune {
		var b [2]byte
		if len(text) < escapeBytes || text[0] != '\\' || text[1] != 'u' {
			return -1
		}
		if _, err := hex.Decode(b[:], text[2:escapeBytes]); err != nil {
			return -1
		}
		return rune(b[0])<<8 | rune(b[1])
	}
	if r = unit(text); r < 0 {
		return utf8.DecodeRune(text)
	}
	if pair := utf16.DecodeRune(r, unit(text[escapeBytes:])); pair != unicode.ReplacementChar {
		return pair, 2 * escapeBytes
	}
	return r, escapeBytes
}
