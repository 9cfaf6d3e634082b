package config

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"millrace/internal/textfile"
)

// maxFileBytes limits the size of a configuration file.
const maxFileBytes = 4 << 20

// property is one key with its value.
type property struct {
	key, value string
	place
}

// place is where a setting was written. It is zero for a setting that was not.
type place struct {
	number   int    // number of its first line in the file, from 1
	variable string // or the name of its Variable
}

// in names the place for the beginning of a message.
func (p place) in(file string) string {
	return cmp.Or(p.variable, fmt.Sprintf("%s:%d", file, p.number))
}

// short names the place in a message that has named the file.
func (p place) short() string { return cmp.Or(p.variable, fmt.Sprintf("line %d", p.number)) }

// readProperties parses a file in the format of Java's properties.
func readProperties(r io.Reader, name string) ([]property, error) {
	b, err := io.ReadAll(io.LimitReader(r, maxFileBytes+1))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	if len(b) > maxFileBytes {
		return nil, fmt.Errorf("%s: a configuration file is at most %d bytes", name, maxFileBytes)
	}
	var (
		out    []property
		number int
		start  int
		joined strings.Builder
		more   bool
	)
	end := func() error {
		p, err := splitProperty(joined.String())
		if err != nil {
			return fmt.Errorf("%s:%d: %w", name, start, err)
		}
		p.number = start
		out = append(out, p)
		return nil
	}
	for line := range strings.SplitSeq(textfile.Decode(b), "\n") {
		number++
		line = strings.TrimLeftFunc(line, isBlank)
		if !more {
			if line == "" || line[0] == '#' || line[0] == '!' {
				continue
			}
			start = number
			joined.Reset()
		}
		if err := textfile.Check(line); err != nil {
			return nil, fmt.Errorf("%s:%d: %w", name, number, err)
		}
		line, more = continues(line)
		joined.WriteString(line)
		if more {
			continue
		}
		if err := end(); err != nil {
			return nil, err
		}
	}
	if more && strings.TrimSpace(joined.String()) != "" { // the file ends with a continuation character
		if err := end(); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// isBlank reports whether a character separates words. In Java these are the space, the tab and the form feed. Text that
// was copied from a web page or a document may have other, invisible ones.
func isBlank(r rune) bool {
	return unicode.IsSpace(r) || r == '\u200b' || r == '\ufeff'
}

// continues reports whether a line ends with an odd number of backslashes, which means that the next line continues it.
// It returns the line without the last one.
func continues(line string) (string, bool) {
	n := len(line) - len(strings.TrimRight(line, `\`))
	if n%2 == 1 {
		return line[:len(line)-1], true
	}
	return line, false
}

// splitProperty splits a logical line at its first unescaped separator.
func splitProperty(line string) (property, error) {
	cut, escaped := len(line), false
	for i, r := range line {
		if !escaped && (r == '=' || r == ':' || isBlank(r)) {
			cut = i
			break
		}
		escaped = r == '\\' && !escaped
	}
	key, rest := line[:cut], strings.TrimLeftFunc(line[cut:], isBlank)
	if rest != "" && (rest[0] == '=' || rest[0] == ':') {
		rest = strings.TrimLeftFunc(rest[1:], isBlank)
	}
	var p property
	var err error
	if p.key, err = unescape(key); err != nil {
		return p, err
	}
	if p.key == "" {
		return p, errors.New("a line without a key")
	}
	p.value, err = unescape(rest)
	p.value = strings.TrimFunc(p.value, isBlank)
	return p, err
}

// unescape resolves \t, \n, \r, \f, \uXXXX and a backslash before anything else.
func unescape(s string) (string, error) {
	if !strings.Contains(s, `\`) {
		return s, nil
	}
	var b strings.Builder
	for i := 0; i < len(s); i++ {
		if s[i] != '\\' || i+1 == len(s) {
			b.WriteByte(s[i])
			continue
		}
		i++
		switch s[i] {
		case 't':
			b.WriteByte('\t')
		case 'n':
			b.WriteByte('\n')
		case 'r':
			b.WriteByte('\r')
		case 'f':
			b.WriteByte('\f')
		case 'u':
			r, err := hex4(s[i+1:])
			if err != nil {
				return "", err
			}
			i += 4
			if utf16.IsSurrogate(r) && strings.HasPrefix(s[i+1:], `\u`) {
				if low, err := hex4(s[i+3:]); err == nil && utf16.DecodeRune(r, low) != utf8.RuneError {
					r = utf16.DecodeRune(r, low)
					i += 6
				}
			}
			b.WriteRune(r)
		default:
			b.WriteByte(s[i])
		}
	}
	return b.String(), nil
}

func hex4(s string) (rune, error) {
	if len(s) < 4 {
		return 0, errors.New(`\u needs four hexadecimal digits`)
	}
	n, err := strconv.ParseUint(s[:4], 16, 16)
	if err != nil {
		return 0, errors.New(`\u needs four hexadecimal digits`)
	}
	return rune(n), nil
}
