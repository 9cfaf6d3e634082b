package textfile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// Decode converts the bytes of a file to UTF-8 with line feeds. The file may be in UTF-8, in UTF-16 with a byte order
// mark, or in the Windows code page 1252, which is nearly the Latin 1 of Java's properties. It may have the line ends of
// any system.
func Decode(b []byte) (string, error) {
	var text string
	switch {
	case bytes.HasPrefix(b, []byte("\xff\xfe")):
		text = decodeUTF16(b[2:], binary.LittleEndian)
	case bytes.HasPrefix(b, []byte("\xfe\xff")):
		text = decodeUTF16(b[2:], binary.BigEndian)
	case bytes.IndexByte(b, 0) >= 0:
		return "", errors.New("no text, or UTF-16 without a byte order mark: save it as UTF-8")
	default:
		text = string(bytes.TrimPrefix(b, []byte("\xef\xbb\xbf")))
	}
	text = strings.ReplaceAll(strings.ReplaceAll(text, "\r\n", "\n"), "\r", "\n")
	if utf8.ValidString(text) {
		return text, nil
	}
	lines := strings.Split(text, "\n")
	for i, l := range lines { // line by line, because editors add lines in another encoding
		if !utf8.ValidString(l) {
			lines[i] = decodeWindows(l)
		}
	}
	return strings.Join(lines, "\n"), nil
}

// DecodeLoosely is Decode for formats that pass over what they do not understand. It takes NUL bytes for padding, so that it
// also reads Latin 1 in UTF-16 without a byte order mark.
func DecodeLoosely(b []byte) string {
	text, err := Decode(b)
	if err != nil {
		text, _ = Decode(bytes.ReplaceAll(b, []byte{0}, nil)) // only NUL bytes make it fail
	}
	return text
}

func decodeUTF16(b []byte, order binary.ByteOrder) string {
	units := make([]uint16, len(b)/2)
	for i := range units {
		units[i] = order.Uint16(b[2*i:])
	}
	return string(utf16.Decode(units))
}

// windows has the characters of code page 1252 from 0x80 to 0x9f, where Latin 1 has control characters. Five are
// undefined.
const windows = "€\u0081‚ƒ„…†‡ˆ‰Š‹Œ\u008dŽ\u008f\u0090‘’“”•–—˜™š›œ\u009džŸ"

// decodeWindows decodes code page 1252.
func decodeWindows(s string) string {
	high := []rune(windows)
	var b strings.Builder
	for i := range len(s) {
		if c := s[i]; c >= 0x80 && c < 0xa0 {
			b.WriteRune(high[c-0x80])
		} else {
			b.WriteRune(rune(c))
		}
	}
	return b.String()
}
