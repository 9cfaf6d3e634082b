package pattern

import (
	"fmt"
	"strings"
	"testing"
)

func TestPatternsMatchWholeNames(t *testing.T) {
	p, err := Compile("a|job-[0-9]{1,100}")
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]bool{"a": true, "job-7": true, "ab": false, "my-job-7": false, "job-7\n": false} {
		if p.MatchString(name) != want {
			t.Errorf("%q matches: %t", name, !want)
		}
	}
}

// librdkafka joins all patterns of a subscription into one expression.
func TestManyPatternsAndCountedClassesAreAccepted(t *testing.T) {
	var joined []string
	for i := range 500 {
		joined = append(joined, fmt.Sprintf(`(^shop-\p{L}{1,10}-of-region-%03d-v.*)`, i))
	}
	for _, text := range []string{strings.Join(joined, "|"), `^shop-[\p{L}-]{1,249}499-v1`, `(?i)[\pL\pN._-]{1,1000}`} {
		p, err := Compile(text)
		if err != nil || !p.MatchString("shop-orders-of-region-499-v1") || p.MatchString("shop orders") {
			t.Errorf("%.40s: %v", text, err)
		}
	}
}

func TestRefusalsNameTheirCause(t *testing.T) {
	for text, want := range map[string]string{
		strings.Repeat("a", bytesMax+1):            "longer than 32767 bytes",
		strings.Repeat(`[B-\x{1e942}]`, wideMax+1): "more than 1000 Unicode classes",
		strings.Repeat("[a-z]{1,1000}", 26):        "more than 50000 elements",
		"a)|(b":                                    "unexpected )",
	} {
		if _, err := Compile(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.20s: %v, want %s", text, err, want)
		}
	}
}
