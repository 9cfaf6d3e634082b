package records

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"slices"
	"unicode/utf16"
	"unicode/utf8"
)

// errJSONSyntax means that a text is not JSON. encoding/json can say why.
var errJSONSyntax = errors.New("no complete JSON object")

// jsonScanner reads a JSON text in one pass and without allocations, which encoding/json cannot do. It checks the syntax, but not
// that the text is UTF-8. What it returns is valid until the next reset, and as long as the text is.
type jsonScanner struct {
	rest      []byte
	unescaped []byte // holds the strings that had escapes
}

// jsonValue is a value of any type. Its zero value stands for a field that is missing.
type jsonValue struct {
	raw      []byte // as it is written
	text     []byte // of a string; never nil then
	halfPair bool   // the string has half of a surrogate pair, for which text has U+FFFD
}

func (v *jsonValue) isNull() bool   { return v.raw == nil || v.raw[0] == 'n' }
func (v *jsonValue) isString() bool { return v.text != nil }

func (s *jsonScanner) reset(text []byte) { s.rest, s.unescaped = text, s.unescaped[:0] }

// peek skips white space, and returns the next byte, or 0 at the end.
func (s *jsonScanner) peek() byte {
	for ; len(s.rest) > 0; s.rest = s.rest[1:] {
		if b := s.rest[0]; b > ' ' || b != ' ' && b != '\t' && b != '\r' && b != '\n' {
			return b
		}
	}
	return 0
}

// take skips b if it is next.
func (s *jsonScanner) take(b byte) bool {
	found := s.peek() == b
	if found {
		s.rest = s.rest[1:]
	}
	return found
}

// atEnd reports whether only white space is left.
func (s *jsonScanner) atEnd() bool { return s.peek() == 0 && len(s.rest) == 0 }

// eachElement reads a list or an object, whose opening bracket is next. f reads one element.
func (s *jsonScanner) eachElement(closing byte, f func() error) error {
	if s.rest = s.rest[1:]; s.take(closing) {
		return nil
	}
	for {
		if err := f(); err != nil {
			return err
		} else if s.take(closing) {
			return nil
		} else if !s.take(',') {
			return errJSONSyntax
		}
	}
}

// eachField reads an object, whose opening bracket is next. f reads the value of one field.
func (s *jsonScanner) eachField(f func(name []byte) error) error {
	return s.eachElement('}', func() error {
		var name jsonValue
		if s.peek() != '"' || s.string(&name) != nil || !s.take(':') {
			return errJSONSyntax
		}
		return f(name.text)
	})
}

// value reads the next value into v, which is zero.
func (s *jsonScanner) value(v *jsonValue) error {
	if s.peek() == '"' {
		return s.string(v)
	}
	n := jsonLength(s.rest)
	if v.raw, s.rest = s.rest[:n], s.rest[n:]; string(v.raw) != "null" && !isNatural(v.raw) && !json.Valid(v.raw) {
		return errJSONSyntax
	}
	return nil
}

// jsonLength returns the length of the value at the beginning of a text, provided that this value is valid.
func jsonLength(text []byte) int {
	depth, quoted := 0, false
	for i := 0; i < len(text); i++ {
		switch b := text[i]; {
		case quoted && b == '\\':
			i++
		case b == '"':
			quoted = !quoted
		case quoted:
		case b == '{' || b == '[':
			depth++
		case depth == 0 && (b == '}' || b == ']' || b == ',' || b <= ' '):
			return i
		case b == '}' || b == ']':
			depth--
		}
	}
	return len(text)
}

// isNatural reports whether a text is a JSON number that has only digits.
func isNatural(text []byte) bool {
	return len(text) > 0 && (text[0] != '0' || len(text) == 1) && !slices.ContainsFunc(text, func(b byte) bool { return b < '0' || b > '9' })
}

// jsonSpecial has the bytes that do not stand for themselves in a string. Read-only.
var jsonSpecial = func() (special [256]bool) {
	for b := range special {
		special[b] = b < ' ' || b == '"' || b == '\\'
	}
	return special
}()

// jsonEscapes maps the letter after a backslash to its byte. Read-only.
var jsonEscapes = [256]byte{'"': '"', '\\': '\\', '/': '/', 'b': '\b', 'f': '\f', 'n': '\n', 'r': '\r', 't': '\t'}

// plainLength returns the number of bytes at the beginning of a string's text that stand for themselves.
func plainLength(text []byte) int {
	for i, b := range text {
		if jsonSpecial[b] {
			return i
		}
	}
	return len(text)
}

// string reads a string, whose opening quote is next, into v.
func (s *jsonScanner) string(v *jsonValue) error {
	rest := s.rest[1:]
	n := plainLength(rest)
	if v.text, rest = rest[:n], rest[n:]; len(rest) > 0 && rest[0] == '\\' {
		rest = s.unescape(v, rest)
	}
	if len(rest) == 0 || rest[0] != '"' {
		return errJSONSyntax
	}
	v.raw, s.rest = s.rest[:len(s.rest)-len(rest)+1], rest[1:]
	return nil
}

// unescape continues the text of v with rest, up to the closing quote or the first mistake. It returns what is left.
func (s *jsonScanner) unescape(v *jsonValue, rest []byte) []byte {
	text := append(s.unescaped, v.text...)
	for len(rest) > 1 && rest[0] == '\\' {
		if b := jsonEscapes[rest[1]]; b != 0 {
			text, rest = append(text, b), rest[2:]
		} else if r, ok := escapedUnit(rest); !ok {
			break
		} else if rest = rest[escapedUnitLength:]; !utf16.IsSurrogate(r) {
			text = utf8.AppendRune(text, r)
		} else if low, _ := escapedUnit(rest); utf16.DecodeRune(r, low) != utf8.RuneError {
			text, rest = utf8.AppendRune(text, utf16.DecodeRune(r, low)), rest[escapedUnitLength:]
		} else {
			text, v.halfPair = utf8.AppendRune(text, utf8.RuneError), true
		}
		n := plainLength(rest)
		text, rest = append(text, rest[:n]...), rest[n:]
	}
	v.text, s.unescaped = text[len(s.unescaped):], text
	return rest
}

const escapedUnitLength = len(`\u0000`)

// escapedUnit reads the \u escape at the beginning of a text.
func escapedUnit(text []byte) (unit rune, ok bool) {
	if len(text) < escapedUnitLength || !bytes.HasPrefix(text, []byte(`\u`)) {
		return 0, false
	}
	var b [2]byte
	if _, err := hex.Decode(b[:], text[2:escapedUnitLength]); err != nil {
		return 0, false
	}
	return rune(b[0])<<8 | rune(b[1]), true
}
