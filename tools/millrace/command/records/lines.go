package records

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"
	"unicode/utf8"

	"millrace/tools/millrace/cli"
)

const (
	// readSize is how much of an input is asked for at once.
	readSize = 256 << 10
	// objectLineMax is the longest line with a JSON object. A broker accepts a compressed record of 256 MiB, and an escape has six
	// bytes for one.
	objectLineMax = math.MaxInt32
)

// lineReader splits one input into lines that end with LF or CR LF. A CR alone belongs to its line, unless the input is text
// without any LF.
type lineReader struct {
	name      string // of the file; empty for the standard input
	delimiter []byte // replaces all line ends unless it is empty; the lines may then be binary
	json      bool   // a line that begins an object may be longer than cli.LineMax
	notices   io.Writer

	found    bool // the end of a line has occurred
	cr       bool // lines end with CR
	searched int  // so many bytes of the next line are known to have no end
}

// split is a bufio.SplitFunc.
func (l *lineReader) split(data []byte, atEOF bool) (advance int, line []byte, err error) {
	end := l.end()
	from := max(0, l.searched-len(end)+1)
	length := bytes.Index(data[from:], end)
	if length < 0 && !l.found && len(l.delimiter) == 0 && (atEOF || l.searched < cli.LineMax && len(data) >= cli.LineMax) && hasCRLines(data) {
		cli.Notef(l.notices, "%s has no LF, so each CR ends a record; to keep a CR in a value, end the value's line with LF", l.title())
		l.found, l.cr, l.searched = true, true, 0
		return l.split(data, atEOF)
	}
	if length >= 0 {
		line, advance, l.found = data[:from+length], from+length+len(end), true
	} else {
		line, advance = data, len(data)
	}
	switch {
	case len(line) > cli.LineMax && !(l.json && line[0] == '{'):
		return 0, nil, bufio.ErrTooLong
	case length < 0 && (!atEOF || len(data) == 0):
		l.searched = len(data)
		return 0, nil, nil
	case len(l.delimiter) == 0 && len(line) > 0 && line[len(line)-1] == '\r':
		line = line[:len(line)-1]
	}
	l.searched = 0
	return advance, line, nil
}

// lf and cr are the ends of lines. Read-only.
var lf, cr = []byte("\n"), []byte("\r")

func (l *lineReader) end() []byte {
	switch {
	case len(l.delimiter) > 0:
		return l.delimiter
	case l.cr:
		return cr
	}
	return lf
}

// hasCRLines reports whether the beginning of an input is text with several lines that end with CR. One JSON value is not, and
// neither are binary data, which have other control characters or little ASCII.
func hasCRLines(data []byte) bool {
	if bytes.IndexByte(bytes.TrimSuffix(data, []byte("\r")), '\r') < 0 {
		return false
	}
	high := 0
	for _, b := range data {
		if b < ' ' && b != '\r' && b != '\t' {
			return false
		} else if b >= utf8.RuneSelf {
			high++
		}
	}
	whole := data[:bytes.LastIndexByte(data, '\r')] // a long input is cut, maybe within a character
	return (high <= len(data)/4 || utf8.Valid(whole)) && !json.Valid(data)
}

// each calls f with the lines of in, without their ends and a byte order mark, until f fails or ctx ends, also while it waits for a
// line to be typed. A line is valid during the call. Errors name the line.
func (l *lineReader) each(ctx context.Context, in io.Reader, f func(line []byte) error) error {
	in, err := l.decode(ctx, in)
	if err == nil {
		err = l.scan(ctx, in, f)
	}
	if ctx.Err() != nil {
		return fmt.Errorf("interrupted: the rest of %s was not read", l.title())
	}
	return err
}

// decode returns the text of an input, or with a delimiter its bytes.
func (l *lineReader) decode(ctx context.Context, in io.Reader) (io.Reader, error) {
	head, in, err := peekHead(ctx, in)
	if err != nil {
		return nil, err
	}
	if len(l.delimiter) == 0 {
		if in, err = asText(head, in); err != nil {
			return nil, fmt.Errorf("%s %w: nothing was sent", l.title(), err)
		}
	} else if encoding, marked := encodingOf(head); marked && !l.json {
		cli.Notef(l.notices, "%s begins with the byte order mark of %s, but --delimiter takes all bytes as they are", l.title(), encoding)
	} else if encoding != "" && !l.json {
		cli.Notef(l.notices, "%s looks like %s, but --delimiter takes all bytes as they are", l.title(), encoding)
	}
	return in, nil
}

func (l *lineReader) scan(ctx context.Context, in io.Reader, f func(line []byte) error) error {
	s := bufio.NewScanner(in)
	s.Buffer(make([]byte, readSize), objectLineMax)
	s.Split(l.split)
	number := 1
	for ; s.Scan() && s.Err() == nil && ctx.Err() == nil; number++ { // after a failed read the scanner returns half a line
		if len(l.delimiter) > 0 && !l.found {
			cli.Notef(l.notices, "the delimiter %q does not occur in the input, so all of it is one record%s", l.delimiter, otherLineEnds(s.Text(), string(l.delimiter)))
		}
		if err := f(s.Bytes()); err != nil {
			return l.stoppedAt(number, fmt.Errorf("has %w", err))
		}
	}
	switch err := s.Err(); {
	case err == nil:
		return nil
	case !errors.Is(err, bufio.ErrTooLong):
		return l.stoppedAt(number, fmt.Errorf("cannot be read (%w)", err))
	case len(l.delimiter) > 0 && number == 1:
		return l.stoppedAt(number, fmt.Errorf("has no delimiter %q in its first %d MiB", l.delimiter, cli.LineMax>>20))
	case l.json:
		return l.stoppedAt(number, fmt.Errorf("has more than %d MiB and does not begin with {, or more than 2 GiB", cli.LineMax>>20))
	}
	return l.stoppedAt(number, fmt.Errorf("has more than %d MiB", cli.LineMax>>20))
}

// otherLineEnds completes a notice if a text has the delimiter with other line ends. Otherwise it returns "".
func otherLineEnds(text, delimiter string) string {
	if !strings.Contains(delimiter, "\n") {
		return ""
	}
	withLF := strings.ReplaceAll(delimiter, "\r\n", "\n")
	for _, end := range [][2]string{{"\r\n", "CR LF"}, {"\n", "LF"}, {"\r", "CR"}} {
		if other := strings.ReplaceAll(withLF, "\n", end[0]); strings.Contains(text, other) {
			return fmt.Sprintf(": it has lines that end with %s, for which the delimiter is %q", end[1], other)
		}
	}
	return ""
}

func (l *lineReader) title() string { return cmp.Or(l.name, "the input") }

// stoppedAt makes a sentence about a line of an error that begins with a verb.
func (l *lineReader) stoppedAt(line int, err error) error {
	before := "the lines before it were sent"
	if line == 1 && l.name == "" {
		before = "nothing was sent"
	} else if line == 1 {
		before = "nothing of this file was sent"
	}
	return fmt.Errorf("line %d of %s %w: %s, the rest was not read", line, l.title(), err, before)
}
