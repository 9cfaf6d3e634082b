package records

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"millrace/tools/millrace/cli"
)

// source is a part of what produce writes: one record, or an input with many lines.
type source struct {
	name   string // for messages; empty for the standard input and for an argument
	record []byte
	lines  io.Reader // nil for one record
	file   *os.File  // from which lines reads, if it has to be closed
}

// noteFileName prints a notice for the first record argument that is the name of a file, which kcat would read.
func noteFileName(notices io.Writer, records []string) {
	for _, record := range records {
		if info, err := os.Stat(record); err == nil && info.Mode().IsRegular() && strings.ContainsAny(record, "./") {
			cli.Notef(notices, "the text %s is written, and not the file of that name: --file %[1]s writes the file", cli.Quoted(record))
			return
		}
	}
}

// beginsDocument reports whether the first line of an input looks like the beginning of indented JSON or of binary data.
func beginsDocument(line []byte) bool {
	text := string(bytes.TrimSpace(line))
	return text == "{" || text == "[" || bytes.IndexByte(line, 0) >= 0
}

// readFile reads a file of --file as one record. The name "-" stands for in.
func readFile(ctx context.Context, name string, in io.Reader) (source, error) {
	contents, err := cli.ReadFiles(ctx, "--file", []string{name}, in)
	if err != nil {
		return source{}, err
	}
	return source{name: name, record: []byte(contents[0])}, nil
}

// openJSONFile opens a file of --json --file, in which "-" stands for in. The file has one object in any layout, or else an object
// on each line, and is then read only as far as needed to tell.
func openJSONFile(ctx context.Context, name string, in io.Reader) (s source, err error) {
	if s.name = name; name != "-" {
		if s.file, err = os.Open(name); err != nil {
			return s, cli.Usagef("--file: %w", err)
		}
		defer func() {
			if s.lines == nil {
				s.close()
			}
		}()
		in = s.file
	}
	head, in, err := peekHead(ctx, in)
	if err != nil {
		return s, unreadable(ctx, name, err)
	}
	if in, err = asText(head, in); err != nil {
		return s, cli.Usagef("the file %s %w", name, err)
	}
	var read bytes.Buffer
	several, err := hasSeveralObjects(in, &read)
	switch {
	case errors.As(err, new(*jsonFileError)):
		return s, cli.Usagef("the file %s has %w", name, err)
	case err != nil:
		return s, unreadable(ctx, name, err)
	case several:
		s.lines = io.MultiReader(&read, in)
	default:
		s.record = read.Bytes()
	}
	return s, nil
}

// jsonFileError is a mistake in the first value of a file. It completes the sentence "the file has".
type jsonFileError struct {
	line int
	error
}

func (e *jsonFileError) Error() string { return fmt.Sprintf("in line %d %v", e.line, e.error) }

// hasSeveralObjects reports whether an input goes on after its first object. It adds what it has read to read, which is the whole
// input if that does not go on.
func hasSeveralObjects(in io.Reader, read *bytes.Buffer) (bool, error) {
	d := json.NewDecoder(io.TeeReader(in, read))
	mistake := func(offset int64, err error) error {
		before := read.Bytes()[:min(int(offset), read.Len())]
		return &jsonFileError{1 + bytes.Count(before, lf), err}
	}
	if d.More() && read.Bytes()[d.InputOffset()] != '{' { // a list may be too large for the memory
		return false, mistake(d.InputOffset(), notAnObject(read.Bytes()[d.InputOffset():]))
	}
	err := d.Decode(new(json.RawMessage))
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
		return false, mistake(syntax.Offset-1, fmt.Errorf("%w (%w)", errJSONSyntax, err))
	} else if errors.Is(err, io.ErrUnexpectedEOF) {
		return false, mistake(d.InputOffset(), fmt.Errorf("%w (the file ends within it)", errJSONSyntax))
	} else if err == nil {
		_, err = d.Token()
	}
	switch {
	case errors.Is(err, io.EOF):
		return false, nil
	case errors.Is(err, io.ErrUnexpectedEOF), errors.As(err, new(*json.SyntaxError)):
		return true, nil // the line is named when it is reached
	}
	return err == nil, err
}

func unreadable(ctx context.Context, name string, err error) error {
	if ctx.Err() != nil {
		return errors.New("interrupted: nothing was sent")
	}
	return fmt.Errorf("--file %s: %w", name, err)
}

// nameRecord returns what a user calls a record of a source. Both the index of the source and the offset in it count from 0.
func (s *source) nameRecord(index, offset int) string {
	switch {
	case s.lines != nil && s.name != "":
		return fmt.Sprintf("line %d of %s", offset+1, s.name)
	case s.lines != nil:
		return fmt.Sprintf("line %d", offset+1)
	case s.name != "":
		return fmt.Sprintf("file %d", index+1)
	}
	return fmt.Sprintf("record argument %d", index+1)
}

// describeMistake adds the place to an error in a source of one record.
func (s *source) describeMistake(err error) error {
	if s.name == "" {
		return cli.Usagef("the record %.100q has %w", s.record, err)
	}
	return cli.Usagef("the file %s has %w", s.name, err)
}

func (s *source) close() {
	if s.file != nil {
		_ = s.file.Close() // it was only read
		s.file = nil
	}
}
