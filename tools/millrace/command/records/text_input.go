package records

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"millrace/internal/textfile"
)

const byteOrderMark = "\ufeff"

// interruptible is a reader that ends with its context. A read of a terminal or a pipe cannot be interrupted, so it is abandoned
// instead, and may still write to its buffer.
type interruptible struct {
	ctx context.Context
	in  io.Reader
}

func (r interruptible) Read(p []byte) (int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	var n int
	done := make(chan error, 1)
	go func() {
		var err error
		n, err = r.in.Read(p)
		done <- err
	}()
	select {
	case err := <-done:
		return n, err
	case <-r.ctx.Done():
		return 0, r.ctx.Err()
	}
}

// peekHead returns the bytes that one read of an input yields, and a reader of the whole input. It does not wait for more, because
// the input may be typed. The head is valid until the reader is used.
func peekHead(ctx context.Context, in io.Reader) (head []byte, all io.Reader, err error) {
	buffered := bufio.NewReaderSize(interruptible{ctx, in}, 64<<10)
	if _, err := buffered.Peek(1); errors.Is(err, io.EOF) {
		return nil, strings.NewReader(""), nil // a terminal reports the end only once
	} else if err != nil {
		return nil, nil, err
	}
	head, err = buffered.Peek(buffered.Buffered())
	return head, buffered, err
}

// asText decodes an input that may begin with a byte order mark, and refuses one in an encoding that it cannot decode. The error
// completes a sentence about the input. ASCII bypasses the decoder, which would hold back a typed line of one letter.
func asText(head []byte, in io.Reader) (io.Reader, error) {
	switch encoding, marked := encodingOf(head); {
	case encoding == "UTF-32":
		return nil, errors.New("is in UTF-32 (save it as UTF-8, or convert it with iconv -f UTF-32 -t UTF-8)")
	case marked:
		return textfile.NewReader(in), nil
	case encoding != "":
		return nil, fmt.Errorf("looks like %s without a byte order mark (save it as UTF-8, or convert it with iconv -f %[1]s -t UTF-8; "+
			`--delimiter '\n' takes binary lines)`, encoding)
	case len(head) > 0 && len(head) < len(byteOrderMark) && head[0] >= utf8.RuneSelf: // the rest of a mark may follow
		return textfile.NewReader(in), nil
	}
	return in, nil
}

// byteOrderMarks has each mark before those with which it begins. Read-only.
var byteOrderMarks = [][2]string{
	{"\xff\xfe\x00\x00", "UTF-32"}, {"\x00\x00\xfe\xff", "UTF-32"}, {"\xff\xfe", "UTF-16"}, {"\xfe\xff", "UTF-16"}, {byteOrderMark, "UTF-8"},
}

// encodingOf returns the encoding that the beginning of an input shows, by iconv's name, and whether a byte order mark names it.
// It returns "" for UTF-8 without a mark, and for binary data.
func encodingOf(head []byte) (encoding string, marked bool) {
	for _, m := range byteOrderMarks {
		if bytes.HasPrefix(head, []byte(m[0])) {
			return m[1], true
		}
	}
	switch {
	case bytes.IndexByte(head, 0) < 0:
	case isWideText(head, 4, binary.LittleEndian):
		encoding = "UTF-32LE"
	case isWideText(head, 4, binary.BigEndian):
		encoding = "UTF-32BE"
	case isWideText(head, 2, binary.LittleEndian):
		encoding = "UTF-16LE"
	case isWideText(head, 2, binary.BigEndian):
		encoding = "UTF-16BE"
	}
	return encoding, false
}

// isWideText reports whether data is text in units of so many bytes. Most pairs of bytes are some letter, so the text must also
// have a line's end or be mostly ASCII.
func isWideText(data []byte, width int, order binary.ByteOrder) bool {
	var units, ascii int
	var hasLines bool
	for ; len(data) >= width; data = data[width:] {
		r := rune(order.Uint16(data))
		if width == 4 {
			r = rune(order.Uint32(data))
		}
		if !unicode.IsGraphic(r) && !unicode.IsSpace(r) && !unicode.Is(unicode.Cf, r) && (width == 4 || !utf16.IsSurrogate(r)) {
			return false
		}
		if units++; r < utf8.RuneSelf {
			ascii++
		}
		hasLines = hasLines || r == '\n'
	}
	return units >= 2 && (hasLines || ascii > units*3/4)
}
