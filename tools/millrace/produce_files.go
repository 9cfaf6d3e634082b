package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
)

// readFiles returns the whole content of each file that a flag names. The name "-" stands for in.
func readFiles(ctx context.Context, flag string, names []string, in io.Reader) ([]string, error) {
	contents := make([]string, len(names))
	done := make(chan error, 1)
	go func() { // a read of a terminal or a pipe cannot be interrupted, so it is abandoned instead
		var err error
		for i := 0; i < len(names) && err == nil; i++ {
			contents[i], err = readWholeFile(flag, names[i], in)
		}
		done <- err
	}()
	select {
	case err := <-done:
		return contents, err
	case <-ctx.Done():
		return nil, errors.New("interrupted: nothing was sent")
	}
}

func readWholeFile(flag, name string, in io.Reader) (string, error) {
	if name != "-" {
		f, err := os.Open(name)
		if err != nil {
			return "", usagef("%s: %w", flag, err)
		}
		defer func() { _ = f.Close() }() // it was only read
		in = f
	}
	content, err := io.ReadAll(io.LimitReader(in, lineMax+1))
	if err == nil && len(content) > lineMax {
		err = fmt.Errorf("%s %s has more than %d MiB: nothing was sent", flag, name, lineMax>>20)
	}
	return string(content), err
}

// noteFileName prints a notice for the first record argument that is the name of a file, which kcat would read.
func noteFileName(notices io.Writer, records []string) {
	for _, record := range records {
		if info, err := os.Stat(record); err == nil && info.Mode().IsRegular() && strings.ContainsAny(record, "./") {
			notef(notices, "the text %s is written, and not the file of that name: --file %[1]s writes the file", quoted(record))
			return
		}
	}
}

// beginsDocument reports whether the first line of an input looks like the beginning of indented JSON or of binary data.
func beginsDocument(line string) bool {
	text := strings.TrimSpace(line)
	return text == "{" || text == "[" || strings.Contains(line, "\x00")
}
