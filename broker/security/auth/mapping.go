package auth

import (
	"fmt"
	"regexp"
	"strings"
)

// Mapping maps the subjects of certificates to user names by the rules of ssl.principal.mapping.rules. It may be used by
// any goroutine.
type Mapping struct{ rules []mappingRule }

// mappingRule is one rule. If whole is nil it is DEFAULT, which returns the subject unchanged.
type mappingRule struct {
	whole *regexp.Regexp // the pattern, anchored to the whole subject
	any   *javaPattern
	with  []replacement
	fold  func(string) string
}

// replacement is a literal text or, if group is above 0, the text that group-1 of the pattern has matched.
type replacement struct {
	text  string
	group int
}

// ParseMapping parses a list of rules: DEFAULT, or RULE:pattern/replacement/ with an optional L (lower case) or U (upper
// case) at the end.
func ParseMapping(text string) (*Mapping, error) {
	m := &Mapping{}
	for rest := strings.TrimSpace(text); rest != ""; {
		var rule mappingRule
		body, isRule := strings.CutPrefix(rest, "RULE:")
		if isRule {
			pattern, tail, ok := cutSlash(body)
			with, tail, ok2 := cutSlash(tail)
			if !ok || !ok2 {
				return nil, fmt.Errorf("invalid rule %q: write RULE:pattern/replacement/", rest)
			}
			var err error
			if rule, err = newMappingRule(pattern, with); err != nil {
				return nil, err
			}
			rest = tail
			switch {
			case strings.HasPrefix(rest, "L"):
				rule.fold, rest = toLower, rest[1:]
			case strings.HasPrefix(rest, "U"):
				rule.fold, rest = strings.ToUpper, rest[1:]
			}
		} else if rest, isRule = strings.CutPrefix(rest, "DEFAULT"); !isRule && !strings.HasPrefix(rest, ",") {
			return nil, fmt.Errorf("invalid rule %q: write DEFAULT or RULE:pattern/replacement/", rest)
		}
		if isRule {
			m.rules = append(m.rules, rule)
		}
		rest = strings.TrimSpace(rest)
		after, more := strings.CutPrefix(rest, ",")
		if rest != "" && !more {
			return nil, fmt.Errorf("invalid rule: %q is behind its end", rest)
		}
		rest = strings.TrimSpace(after)
	}
	return m, nil
}

// cutSlash cuts s at the first slash without a backslash before it.
func cutSlash(s string) (before, after string, ok bool) {
	for i := 0; i < len(s); i++ {
		switch s[i] {
		case '\\':
			i++
		case '/':
			return s[:i], s[i+1:], true
		}
	}
	return "", "", false
}

func newMappingRule(pattern, with string) (mappingRule, error) {
	part, err := compileJava(pattern)
	if err != nil {
		return mappingRule{}, fmt.Errorf("invalid rule: pattern %s: %w (Java's look-ahead, look-behind and back references are not supported)", pattern, err)
	}
	whole, err := regexp.Compile(`\A(?:` + pattern + `)\z`)
	if err != nil {
		return mappingRule{}, fmt.Errorf("invalid rule: pattern %s: %w", pattern, err)
	}
	return mappingRule{whole: whole, any: part, with: parseReplacement(with, part.Regexp), fold: sameCase}, nil
}

// parseReplacement parses a replacement, in which $1 and ${name} are groups and a backslash quotes the next character. As in
// Java, the number of a group has as many digits as give an existing group, and a $9 without such a group is literal text.
func parseReplacement(s string, pattern *regexp.Regexp) []replacement {
	var out []replacement
	text, groups := "", pattern.NumSubexp()
	for i := 0; i < len(s); i++ {
		switch {
		case s[i] == '\\' && i+1 < len(s):
			i++
			text += s[i : i+1]
		case s[i] == '$' && i+1 < len(s) && s[i+1] >= '0' && s[i+1] <= '9' && int(s[i+1]-'0') <= groups:
			i++
			group := int(s[i] - '0')
			for i+1 < len(s) && s[i+1] >= '0' && s[i+1] <= '9' && group*10+int(s[i+1]-'0') <= groups {
				i++
				group = group*10 + int(s[i]-'0')
			}
			out = append(out, replacement{text: text}, replacement{group: group + 1})
			text = ""
		case strings.HasPrefix(s[i:], "${"):
			name, _, closed := strings.Cut(s[i+2:], "}")
			if group := pattern.SubexpIndex(name); closed && group > 0 {
				out = append(out, replacement{text: text}, replacement{group: group + 1})
				text, i = "", i+len("${")+len(name)
			} else {
				text += "$"
			}
		default:
			text += s[i : i+1]
		}
	}
	return append(out, replacement{text: text})
}

// Name returns the name for a subject, from the first rule whose pattern matches the whole subject.
func (m *Mapping) Name(subject string) (string, error) {
	for _, r := range m.rules {
		switch {
		case r.whole == nil:
			return subject, nil
		case r.whole.MatchString(subject):
			return r.fold(r.any.replace(subject, r.with, true)), nil
		}
	}
	return "", fmt.Errorf("no rule of ssl.principal.mapping.rules applies to %s", subject)
}

func sameCase(s string) string { return s }

// toLower is Java's toLowerCase for the rules that end with L. Go alone would turn the dotted capital I into a plain i, and
// so give a principal the name of another user.
func toLower(name string) string {
	return strings.ToLower(strings.ReplaceAll(name, "\u0130", "i\u0307"))
}
