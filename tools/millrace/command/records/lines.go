package records

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"unicode/utf8"

	"millrace/internal/textfile"
	"millrace/tools/millrace/cli"
)

// lineEnds splits an input into lines that end with LF or CR LF. A CR alone belongs to its line, unless the input is text
// without any LF. A delimiter replaces all of these ends.
type lineEnds struct {
	delimiter []byte
	found     atomic.Bool // the delimiter has occurred
	decided   bool        // the first line has shown which ends the input has
	cr        atomic.Bool // lines end with CR
}

// split is a bufio.SplitFunc.
func (l *lineEnds) split(data []byte, atEOF bool) (advance int, line []byte, err error) {
	if len(l.delimiter) > 0 {
		if line, _, found := bytes.Cut(data, l.delimiter); found {
			l.found.Store(true)
			return len(line) + len(l.delimiter), line, nil
		} else if atEOF && len(data) > 0 {
			return len(data), data, nil
		}
		return 0, nil, nil
	}
	if !l.decided && (atEOF || len(data) >= cli.LineMax || bytes.IndexByte(data, '\n') >= 0) {
		l.decided = true
		l.cr.Store(hasCRLines(data))
	}
	if i := bytes.IndexByte(data, '\r'); i >= 0 && l.cr.Load() {
		return i + 1, data[:i], nil
	}
	return bufio.ScanLines(data, atEOF)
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

// eachLine calls f with the lines of in, without their ends and a byte order mark, until f fails or ctx ends, also while it
// waits for a line to be typed. Errors name the line. A delimiter that is not empty ends the lines, which may then be binary.
func eachLine(ctx context.Context, in io.Reader, delimiter string, notices io.Writer, f func(line string) error) error {
	ends := lineEnds{delimiter: []byte(delimiter)}
	reading, stop := context.WithCancel(ctx)
	defer stop()
	lines := make(chan string)
	var end error // why there are no more lines, once lines is closed
	go func() {
		defer close(lines)
		if delimiter == "" {
			if in, end = asText(in); end != nil {
				return
			}
		}
		s := bufio.NewScanner(in)
		s.Buffer(nil, cli.LineMax)
		s.Split(ends.split)
		for s.Scan() {
			select {
			case lines <- s.Text():
			case <-reading.Done():
				return
			}
		}
		end = s.Err()
	}()
	for number := 1; ; number++ {
		select {
		case <-ctx.Done():
			return errors.New("interrupted: the rest of the input was not read")
		case line, ok := <-lines:
			switch {
			case ctx.Err() != nil:
				return errors.New("interrupted: the rest of the input was not read")
			case !ok && errors.Is(end, bufio.ErrTooLong):
				if delimiter != "" && number == 1 {
					return stoppedAt(number, fmt.Errorf("no delimiter %q in its first %d MiB", delimiter, cli.LineMax>>20))
				}
				return stoppedAt(number, fmt.Errorf("more than %d MiB", cli.LineMax>>20))
			case !ok:
				return end
			}
			if number == 1 && ends.cr.Load() {
				cli.Notef(notices, "the input has no LF, so each CR ends a record; to keep a CR in a value, end the value's line with LF")
			}
			if delimiter != "" && !ends.found.Load() {
				cli.Notef(notices, "the delimiter %q does not occur in the input, so all of it is one record%s", delimiter, otherLineEnds(line, delimiter))
			}
			if err := f(line); err != nil {
				return stoppedAt(number, err)
			}
		}
	}
}

// asText decodes an input that may begin with a byte order mark. Any other input bypasses the decoder, which would hold back a
// typed line of one letter.
func asText(in io.Reader) (io.Reader, error) {
	var first [1]byte
	if _, err := io.ReadFull(in, first[:]); errors.Is(err, io.EOF) {
		return strings.NewReader(""), nil // a terminal reports the end only once
	} else if err != nil {
		return nil, err
	}
	if in = io.MultiReader(bytes.NewReader(first[:]), in); first[0] < utf8.RuneSelf {
		return in, nil
	}
	return textfile.NewReader(in), nil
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

func stoppedAt(line int, err error) error {
	before := "the lines before it were sent"
	if line == 1 {
		before = "nothing was sent"
	}
	return fmt.Errorf("line %d of the input has %w: %s, the rest was not read", line, err, before)
}
