package pattern

import (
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

func TestRefusalsNameTheirCause(t *testing.T) {
	for text, want := range map[string]string{
		strings.Repeat("a", bytesMax+1):     "longer than 4096 bytes",
		strings.Repeat("[a-z]{1,1000}", 10): "more than 10000 elements",
		"a)|(b":                             "unexpected )",
	} {
		if _, err := Compile(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.20s: %v, want %s", text, err, want)
		}
	}
}
