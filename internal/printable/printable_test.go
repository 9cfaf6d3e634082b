package printable

import (
	"slices"
	"strings"
	"testing"
)

func TestEscapeLeavesOneLineOfVisibleCharacters(t *testing.T) {
	for text, want := range map[string]string{
		`DOMAIN\jürgen "日本" ` + "\ufffd": `DOMAIN\jürgen "日本" ` + "\ufffd",
		"a\x1b[31m\nb\tc\r\a\x7f":        `a\x1b[31m\nb\tc\r\a\x7f`,
		"\u009b\u202e\u2028\U000e0041":   `\u009b\u202e\u2028\U000e0041`,
		"j\xfcrgen\x9b":                  `j\xfcrgen\x9b`,
	} {
		if got := Escape(text); got != want || Escape(got) != want {
			t.Errorf("%q is %q", text, got)
		}
	}
}

func TestWriterKeepsLayoutAndCharactersThatAreSplit(t *testing.T) {
	text := []byte("ä\t🔑\x1b]0;x\a\u202e\xe4\n")
	for size := 1; size <= len(text); size++ {
		var out strings.Builder
		w := NewWriter(NewWriter(&out))
		for piece := range slices.Chunk(text, size) {
			if n, err := w.Write(piece); n != len(piece) || err != nil {
				t.Fatal(n, err)
			}
		}
		if want := "ä\t🔑" + `\x1b]0;x\a\u202e\xe4` + "\n"; out.String() != want || Exact(w) != &out {
			t.Errorf("pieces of %d: %q", size, out.String())
		}
	}
}

func TestLabelsHaveNoControlsAndStayDistinct(t *testing.T) {
	for text, want := range map[string]string{
		"a\"b\\user\nä":          `a\"b\\user\nä`,
		"\x1b\a\u202e\U000e0041": `\\u001b\\u0007\\u202e\\U000e0041`,
		`\u001b`:                 `\\u005cu001b`,
		"\\\x1b":                 `\\\\u001b`,
	} {
		got := Label(text)
		if back, err := ParseLabel(`"` + got + `"`); got != want || back != text || err != nil {
			t.Errorf("%q is %s, and is read as %q, %v", text, got, back, err)
		}
	}
}
