package records

import (
	"strings"
	"testing"
)

func TestADelimiterThatNeverOccursIsNamed(t *testing.T) {
	const absent = `the delimiter "\n---\n" does not occur in the input, so all of it is one record`
	for input, want := range map[string]string{
		"a\n---\nb": "", "a\n---\n": "", "": "", "a\n--\nb": absent,
		"a\r\n---\r\nb": absent + `: it has lines that end with CR LF, for which the delimiter is "\r\n---\r\n"`,
	} {
		var notices strings.Builder
		if err := (&lineReader{delimiter: []byte("\n---\n"), notices: &notices}).each(t.Context(), strings.NewReader(input), func([]byte) error { return nil }); err != nil || notesIn(notices.String()) != want {
			t.Errorf("%q: %v, %q", input, err, &notices)
		}
	}
}
