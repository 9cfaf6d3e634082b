package pattern

import (
	"fmt"
	"regexp"
	"regexp/syntax"
)

// bytesMax and sizeMax limit the text of an expression and its compiled size.
const (
	bytesMax = 4096
	sizeMax  = 10_000
)

// Compile compiles an expression, which must match whole names, as in Kafka. The syntax is that of RE2.
func Compile(text string) (*regexp.Regexp, error) {
	if len(text) > bytesMax {
		return nil, fmt.Errorf("it is longer than %d bytes", bytesMax)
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

// sizeOf estimates the compiled size of an expression, in which repetitions are expanded.
func sizeOf(x *syntax.Regexp) int {
	n := 1 + len(x.Rune)/2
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
