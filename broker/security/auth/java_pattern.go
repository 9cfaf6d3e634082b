package auth

import (
	"regexp"
	"strings"
	"unicode/utf8"
)

// javaPattern is a regular expression that replaces its matches as Java does. Java finds an empty match directly after another match,
// where Go finds none: replacing .* by svc gives svcsvc.
type javaPattern struct {
	*regexp.Regexp
	// second matches from the second character of a text on, so that ^ and \b see the character before the match.
	second *regexp.Regexp
}

func compileJava(text string) (p *javaPattern, err error) {
	p = &javaPattern{}
	if p.Regexp, err = regexp.Compile(text); err == nil {
		p.second, err = regexp.Compile(`\A(?s:.)(?:` + text + `)`)
	}
	return p, err
}

// replace replaces the first match in a text, or all of them.
func (p *javaPattern) replace(text string, with []replacement, all bool) string {
	var b strings.Builder
	at := 0
	for _, found := range p.FindAllStringSubmatchIndex(text, -1) {
		b.WriteString(text[at:found[0]])
		expand(&b, with, text, found)
		if at = found[1]; !all {
			break
		}
		if _, size := utf8.DecodeLastRuneInString(text[found[0]:at]); size > 0 {
			if next := p.second.FindStringSubmatchIndex(text[at-size:]); next != nil && next[1] == size {
				next[0] = size
				expand(&b, with, text[at-size:], next)
			}
		}
	}
	b.WriteString(text[at:])
	return b.String()
}

// expand writes the replacement for one match in a text.
func expand(b *strings.Builder, with []replacement, text string, found []int) {
	for _, w := range with {
		if g := w.group - 1; g < 0 {
			b.WriteString(w.text)
		} else if found[2*g] >= 0 {
			b.WriteString(text[found[2*g]:found[2*g+1]])
		}
	}
}
