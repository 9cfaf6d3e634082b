package records

import (
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"

	"millrace/tools/millrace/cli"
)

func linesOf(t *testing.T, l lineReader, in io.Reader) (lines []string, notes string, err error) {
	var notices strings.Builder
	l.notices = &notices
	err = l.each(t.Context(), in, func(line []byte) error { lines = append(lines, string(line)); return nil })
	return lines, notesIn(notices.String()), err
}

func TestWideEncodingsAreReadOrNamed(t *testing.T) {
	for _, c := range []struct {
		encoding encoding.Encoding
		refusal  string
	}{
		{unicode.UTF8BOM, ""},
		{unicode.UTF16(unicode.LittleEndian, unicode.UseBOM), ""},
		{unicode.UTF16(unicode.BigEndian, unicode.UseBOM), ""},
		{unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM), "iconv -f UTF-16LE "},
		{unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM), "iconv -f UTF-16BE "},
		{utf32.UTF32(utf32.LittleEndian, utf32.UseBOM), "iconv -f UTF-32 "},
		{utf32.UTF32(utf32.BigEndian, utf32.UseBOM), "iconv -f UTF-32 "},
		{utf32.UTF32(utf32.LittleEndian, utf32.IgnoreBOM), "iconv -f UTF-32LE "},
		{utf32.UTF32(utf32.BigEndian, utf32.IgnoreBOM), "iconv -f UTF-32BE "},
	} {
		for _, want := range [][]string{{`{"value":"a"}`}, {"Grüße 🔑", "b"}, {"注文です", "заказ"}} {
			saved, _ := c.encoding.NewEncoder().String(strings.Join(want, "\r\n"))
			got, _, err := linesOf(t, lineReader{}, strings.NewReader(saved))
			if c.refusal == "" && (err != nil || !slices.Equal(got, want)) || c.refusal != "" && (got != nil || err == nil || !strings.Contains(err.Error(), c.refusal)) {
				t.Errorf("%q in %v: %q, %v", want, c.encoding, got, err)
			}
			if _, notes, err := linesOf(t, lineReader{delimiter: lf}, strings.NewReader(saved)); err != nil || !strings.Contains(notes, "UTF-") {
				t.Errorf("%q in %v with a delimiter: %q, %v", want, c.encoding, notes, err)
			}
		}
	}
	for _, binary := range []string{"\x00\x00\x00\x00\x07\x02a", "a\x00", "key\x00value", "\x00\x00\x00\x00"} {
		if got, _, err := linesOf(t, lineReader{}, strings.NewReader(binary)); err != nil || !slices.Equal(got, []string{binary}) {
			t.Errorf("%q: %q, %v", binary, got, err)
		}
	}
}

func TestLinesAreCutFromAnyPieces(t *testing.T) {
	for input, delimiter := range map[string]string{"\ufeffone\r\n\r\ntwo": "", "one\r\rtwo\r": "", "one<=><=>two<=>": "<=>"} {
		got, _, err := linesOf(t, lineReader{delimiter: []byte(delimiter)}, iotest.OneByteReader(strings.NewReader(input)))
		if err != nil || !slices.Equal(got, []string{"one", "", "two"}) {
			t.Errorf("%q: %q, %v", input, got, err)
		}
	}
}

func TestAFailedReadYieldsNoHalfLine(t *testing.T) {
	got, _, err := linesOf(t, lineReader{}, io.MultiReader(strings.NewReader("one\ntw"), iotest.ErrReader(io.ErrClosedPipe)))
	if !errors.Is(err, io.ErrClosedPipe) || !strings.HasPrefix(err.Error(), "line 2 ") || !slices.Equal(got, []string{"one"}) {
		t.Errorf("%q, %v", got, err)
	}
}

func TestOnlyAnObjectMayHaveAVeryLongLine(t *testing.T) {
	long := strings.Repeat("x", cli.LineMax)
	got, _, err := linesOf(t, lineReader{json: true}, strings.NewReader("{"+long+"\n["+long+"\n"))
	if len(got) != 1 || err == nil || !strings.Contains(err.Error(), "line 2 of the input has more than 16 MiB") {
		t.Errorf("%d lines, %v", len(got), err)
	}
}
