package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
)

// LineMax is the longest line that is taken from an input.
const LineMax = 16 << 20

// ReadFiles returns the whole content of each file that a flag names. The name "-" stands for in.
func ReadFiles(ctx context.Context, flag string, names []string, in io.Reader) ([]string, error) {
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
			return "", Usagef("%s: %w", flag, err)
		}
		defer func() { _ = f.Close() }() // it was only read
		in = f
	}
	content, err := io.ReadAll(io.LimitReader(in, LineMax+1))
	if err == nil && len(content) > LineMax {
		err = fmt.Errorf("%s %s has more than %d MiB: nothing was sent", flag, name, LineMax>>20)
	}
	return string(content), err
}
