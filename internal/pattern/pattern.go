package pattern

import (
	"fmt"
	"regexp"
	"regexp/syntax"
	"strings"
	"unicode"
)

const (
	// bytesMax limits the text of an expression. A subscription is part of a record's key, whose strings have an int16 length.
	bytesMax = 1<<15 - 1
	// sizeMax limits its compiled size, on which the time of a match depends.
	sizeMax = 50_000
	// An expression longer than shortBytes may have wideMax Unicode elements. Parsing one can take milliseconds.
	shortBytes, wideMax = 4096, 1000
)

// Compile compiles an expression, which must match whole names, as in Kafka. The syntax is that of RE2.
func Compile(text string) (*regexp.Regexp, error) {
	if len(text) > bytesMax {
		return nil, fmt.Errorf("it is longer than %d bytes", bytesMax)
	}
	if len(text) > shortBytes && countWide(text) > wideMax {
		return nil, fmt.Errorf("it is longer than %d bytes and has more than %d Unicode classes or characters outside ASCII", shortBytes, wideMax)
	}
	parsed, err := syntax.Parse(text, syntax.Perl)
	if err != nil {
		return nil, err
	}
	if sizeOf(parsed) > sizeMax {
		return nil, fmt.Errorf("it has more than %d elements when its repetitions are written out", sizeMax)
	}
	return regexp.Compile(`\A(?:` + text + `)\z`)
}

// countWide counts the Unicode classes and the characters outside ASCII, which may end a range of many characters.
func countWide(text string) int {
	n := strings.Count(text, `\p`) + strings.Count(text, `\P`) + strings.Count(text, `\x{`)
	for _, r := range text {
		if r > unicode.MaxASCII {
			n++
		}
	}
	return n
}

// sizeOf estimates the compiled size of an expression, in which repetitions are expanded. A character class counts once,
// because its copies share their ranges, and these are searched by bisection.
func sizeOf(x *syntax.Regexp) int {
	n := 1
	if x.Op == syntax.OpLiteral {
		n = len(x.Rune)
	}
	for _, sub := range x.Sub {
		n += sizeOf(sub)
	}
	if x.Op == syntax.OpRepeat {
		n *= max(x.Min, x.Max, 1)
	}
	return min(n, sizeMax+1)
}
