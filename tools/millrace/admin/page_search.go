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

// search is a text that the user looks for. It is for one goroutine.
type search struct {
	keys []string // the whole keys that the text can mean
	// exact is the text without the spaces around it, wanted is that after appendFolded, and compact is that after withoutLayout.
	exact, wanted, compact []byte
	// binary has the bytes for which the text stands if it is hex. They are looked for only in binary data.
	binary []byte
	folded []byte // a buffer
}

// newSearch returns nil for a text that is blank.
func newSearch(text string) *search {
	trimmed := strings.TrimSpace(text)
	if trimmed == "" {
		return nil
	}
	s := &search{exact: []byte(trimmed), wanted: appendFolded(nil, []byte(trimmed))}
	s.keys = []string{text, trimmed, `"` + trimmed + `"`} // the last is a string that has been decoded
	s.compact = withoutLayout(s.wanted)
	if b, err := hex.DecodeString(strings.Join(strings.Fields(strings.TrimPrefix(trimmed, "0x")), "")); err == nil && len(b) > 0 {
		s.binary = b
	}
	return s
}

// isKey reports whether the text is a whole key, or the hex of one.
func (s *search) isKey(key []byte) bool {
	return slices.ContainsFunc(s.keys, func(k string) bool { return k == string(key) }) || bytes.Equal(key, s.binary) && isBinary(key)
}

// index returns the index in b of a hit, or -1.
func (s *search) index(b []byte) int {
	if i := bytes.Index(b, s.exact); i >= 0 {
		return i
	}
	// A short number such as 1234 is rarely meant as hex, and its bytes are in much binary data by chance.
	if len(s.binary) > 0 && (len(s.exact) > len("123456") || len(s.exact) > 2*len(s.binary) || len(b) == len(s.binary)) {
		if i := bytes.Index(b, s.binary); i >= 0 && isBinary(b) {
			return i
		}
	}
	s.folded = appendFolded(s.folded[:0], b)
	i := bytes.Index(s.folded, s.wanted)
	if i < 0 && len(s.compact) < len(s.wanted) {
		i = bytes.Index(s.folded, s.compact)
	}
	if i < 0 {
		return -1
	}
	return unfoldedIndex(b, i)
}

// isBinary reports whether b has bytes that text has not.
func isBinary(b []byte) bool {
	return !utf8.Valid(b) || bytes.ContainsFunc(b, func(r rune) bool { return r < ' ' && !unicode.IsSpace(r) })
}

// recordFilter selects the records that have a hit of a search or have it as their key, and the dead letters of the group with an id.
// The search may be nil, and the id empty.
func recordFilter(s *search, isKey bool, group string) func(key, value []byte, headers []batch.RecordHeader) bool {
	if s == nil && group == "" {
		return nil
	}
	ofGroup := func(h batch.RecordHeader) bool {
		return h.Key == deadLetterGroupHeader && groupID(string(h.Value)) == group
	}
	inHeader := func(h batch.RecordHeader) bool { return s.index([]byte(h.Key)) >= 0 || s.index(h.Value) >= 0 }
	return func(key, value []byte, headers []batch.RecordHeader) bool {
		switch {
		case group != "" && !slices.ContainsFunc(headers, ofGroup):
			return false
		case s == nil:
			return true
		case isKey:
			return s.isKey(key)
		default:
			return s.index(key) >= 0 || s.index(value) >= 0 || slices.ContainsFunc(headers, inHeader)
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

// unfoldedIndex returns the index in text of the character that appendFolded puts at an index.
func unfoldedIndex(text []byte, folded int) (i int) {
	var buffer [utf8.UTFMax]byte
	for folded > 0 {
		_, size := nextCharacter(text[i:])
		folded -= len(appendFolded(buffer[:0], text[i:i+size]))
		i += size
	}
	return i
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
