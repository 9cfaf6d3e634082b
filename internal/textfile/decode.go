package textfile

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// NewReader returns the text of r in UTF-8, without a byte order mark. Its first read waits for three bytes, or for the end.
func NewReader(r io.Reader) io.Reader {
	return transform.NewReader(r, unicode.BOMOverride(transform.Nop))
}

// Decode is like NewReader for a whole file. It also replaces the line ends of any system by line feeds.
func Decode(b []byte) string {
	text, _ := io.ReadAll(NewReader(bytes.NewReader(b))) // neither the reader nor the decoders can fail
	return strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(text))
}

// Check returns an error if a value is not UTF-8, or has the NUL bytes of UTF-16 without a byte order mark. The error does not
// quote the value, which may be a secret.
func Check(value string) error {
	if !utf8.ValidString(value) || strings.ContainsRune(value, 0) {
		return errors.New("the text is not UTF-8: save the file as UTF-8")
	}
	return nil
}
