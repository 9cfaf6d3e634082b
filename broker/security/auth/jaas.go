package auth

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Any word of a JAAS text may be a part of a password, because a missing quote turns values into names. Errors and
// warnings therefore give positions, and never quote the text.

// plainModule is the login module whose options define users for PLAIN.
const plainModule = "org.apache.kafka.common.security.plain.PlainLoginModule"

// LoginModule is a parsed sasl.jaas.config.
type LoginModule struct {
	Class   string
	Options map[string]string
	// Warning names a probable mistake in a text that could be parsed; "" if it has none.
	Warning string
}

// Users returns the names and passwords of the users for PLAIN, from the options user_NAME="PASSWORD". It ignores other
// options, with which Kafka brokers log in to each other, and modules of other mechanisms.
func (m LoginModule) Users() map[string]string {
	users := map[string]string{}
	for option, value := range m.Options {
		if name, ok := strings.CutPrefix(option, "user_"); ok && m.Class == plainModule {
			users[name] = value
		}
	}
	return users
}

// Serves reports whether the module's class is the one for a SASL mechanism.
func (m LoginModule) Serves(mechanism string) bool {
	switch mechanism {
	case Plain:
		return m.Class == plainModule
	case OAuthBearer:
		return strings.HasSuffix(m.Class, ".OAuthBearerLoginModule")
	case GSSAPI:
		return strings.HasSuffix(m.Class, ".Krb5LoginModule")
	default:
		return strings.HasSuffix(m.Class, ".ScramLoginModule")
	}
}

// PluginWarning is the warning about a login module for which IsPlugin is true.
const PluginWarning = "a custom login module is ignored, because Java classes cannot be loaded: its users cannot authenticate"

// IsPlugin reports whether the module's class serves no mechanism, as that of a module for LDAP.
func (m LoginModule) IsPlugin() bool {
	return !slices.ContainsFunc([]string{Plain, OAuthBearer, GSSAPI, SHA256.String()}, m.Serves)
}

// ParseLoginModule parses a sasl.jaas.config. Its errors contain no part of the text.
func ParseLoginModule(text string) (m LoginModule, err error) {
	words, err := jaasWords(text, "=;", func(at int) string { return fmt.Sprint("at character ", position(text, at)) })
	if err == nil {
		m, err = moduleOf(text, words)
	}
	m.Warning = lookalike(text, words)
	switch {
	case err == nil:
		return m, nil
	case m.Warning != "":
		return LoginModule{}, errors.New("JAAS: " + m.Warning)
	default:
		return LoginModule{}, fmt.Errorf("JAAS: %w", err)
	}
}

func moduleOf(text string, words []jaasWord) (m LoginModule, err error) {
	if len(words) < 3 {
		return m, errors.New(`write MODULE required OPTION="VALUE";` + continued)
	}
	module, flag, rest := words[0], words[1], words[2:]
	if !flag.isControlFlag() {
		if strings.Contains(module.text, "{") || strings.HasPrefix(flag.text, "{") {
			return m, errors.New("this is a section of a JAAS file: write only what is between its braces")
		}
		return m, fmt.Errorf("the word at character %d is no control flag: write required after the module's class", position(text, flag.at))
	}
	m = LoginModule{Class: module.text, Options: map[string]string{}}
	var hidden jaasWord // the last option that looks like a comment
	for len(rest) > 0 && !rest[0].is(';') {
		// Kafka 4 takes such a word for an unknown option. The lines of a setting are joined, so nothing says which users were meant too.
		if hidden.text != "" && strings.HasPrefix(rest[0].text, "user_") {
			return m, hidden.noComment(fmt.Sprint("at character ", position(text, hidden.at)))
		} else if rest[0].looksLikeComment() {
			hidden = rest[0]
		}
		if len(rest) < 3 || !rest[1].is('=') || rest[2].sign {
			return m, fmt.Errorf(`the option at character %d has no value: write OPTION="VALUE", with a backslash before each quote in the value`, position(text, rest[0].at))
		}
		m.Options[rest[0].text] = rest[2].text
		rest = rest[3:]
	}
	switch {
	case len(rest) == 0:
		return m, errors.New("a semicolon is missing at the end" + continued)
	case len(rest) > 1:
		return m, fmt.Errorf("the text goes on after the semicolon at character %d: more than one login module is not allowed", position(text, rest[0].at))
	}
	return m, nil
}

// continued is the advice for a text that ends too early.
const continued = " (if the value has several lines, each but the last must end with a backslash)"

// position returns the number of the character at an index of text, from 1.
func position(text string, at int) int { return utf8.RuneCountInString(text[:at]) + 1 }

// lookalike describes the first character outside quotes that looks like a quote or a space and is neither. Word
// processors and web pages put in such characters. The result is "" if there is none.
func lookalike(text string, words []jaasWord) string {
	for _, w := range words {
		if w.quoted {
			continue
		}
		for i, r := range w.text {
			switch {
			case r >= utf8.RuneSelf && unicode.Is(unicode.Quotation_Mark, r):
				return fmt.Sprintf(`character %d is a typographic quote, which counts as a letter: replace all of them by straight quotes (")`, position(text, w.at+i))
			case unicode.IsSpace(r) || unicode.Is(unicode.Cf, r):
				return fmt.Sprintf("character %d is a no-break or invisible space (%U), which counts as a letter: replace it by an ordinary space", position(text, w.at+i), r)
			}
		}
	}
	return ""
}

// jaasWord is a word, a quoted text, or a sign such as "=" and ";".
type jaasWord struct {
	text         string
	at           int // index of its first byte in the whole text
	sign, quoted bool
}

func (w jaasWord) is(sign byte) bool { return w.sign && w.text[0] == sign }

// looksLikeComment reports whether a word begins like a comment in a properties file.
func (w jaasWord) looksLikeComment() bool {
	return !w.quoted && (w.text[0] == '#' || w.text[0] == '!')
}

func (w jaasWord) noComment(place string) error {
	return fmt.Errorf("the %c %s begins no comment, so what follows it would stay in force: delete the text that is not wanted, or put it between /* and */", w.text[0], place)
}

func (w jaasWord) isControlFlag() bool {
	return slices.Contains([]string{"required", "requisite", "sufficient", "optional"}, strings.ToLower(w.text))
}

// jaasWords splits a text into words and the given signs. With an error it returns the words before the mistake. place
// describes an index of the text for errors.
func jaasWords(whole, signs string, place func(at int) string) (words []jaasWord, err error) {
	for s := whole; s != ""; {
		at := len(whole) - len(s)
		switch c := s[0]; {
		case c <= ' ':
			s = s[1:]
		case strings.IndexByte(signs, c) >= 0:
			words, s = append(words, jaasWord{text: s[:1], at: at, sign: true}), s[1:]
		case c == '"' || c == '\'':
			text, rest, ok := unquote(s)
			if !ok {
				return words, fmt.Errorf("the quoted text %s has no end: it needs a straight quote on the same line", place(at))
			}
			words, s = append(words, jaasWord{text: text, at: at, quoted: true}), rest
		case strings.HasPrefix(s, "/*"):
			_, rest, ok := strings.Cut(s[2:], "*/")
			if !ok {
				return words, fmt.Errorf("the comment %s has no end", place(at))
			}
			s = rest
		case c == '/':
			_, s, _ = strings.Cut(s, "\n")
		default:
			end := strings.IndexFunc(s, func(r rune) bool { return r <= ' ' || strings.ContainsRune(`"'/`, r) || strings.ContainsRune(signs, r) })
			if end < 0 {
				end = len(s)
			}
			words, s = append(words, jaasWord{text: s[:end], at: at}), s[end:]
		}
	}
	return words, nil
}

// unquote reads a quoted text with the escapes of Java's StreamTokenizer. ok is false if the text has no end.
func unquote(s string) (text, rest string, ok bool) {
	var b strings.Builder
	for i := 1; i < len(s); i++ {
		switch c := s[i]; {
		case c == s[0]:
			return b.String(), s[i+1:], true
		case c == '\n' || c == '\r':
			return "", "", false
		case c == '\\' && i+1 < len(s):
			i++
			c, i = unescape(s, i)
			b.WriteByte(c)
		default:
			b.WriteByte(c)
		}
	}
	return "", "", false
}

// unescape returns the character for the escape sequence whose text after the backslash begins at s[i], and the index of
// its last character.
func unescape(s string, i int) (byte, int) {
	const letters, meant = "abfnrtv", "\a\b\f\n\r\t\v"
	if at := strings.IndexByte(letters, s[i]); at >= 0 {
		return meant[at], i
	}
	if s[i] < '0' || s[i] > '7' {
		return s[i], i
	}
	longest := 2 // octal digits, three if the first one is small
	if s[i] <= '3' {
		longest = 3
	}
	n, end := int(s[i]-'0'), i+1
	for end < len(s) && end < i+longest && s[end] >= '0' && s[end] <= '7' {
		n = n*8 + int(s[end]-'0')
		end++
	}
	return byte(n), end - 1
}
