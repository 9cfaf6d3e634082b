package cli

import (
	"io"
	"os"
	"strings"

	"millrace/internal/textfile"
)

// passwordBytesMax bounds a password: a larger file is the wrong one.
const passwordBytesMax = 1024

// ReadPassword returns the line in a file, without a byte order mark and the line end.
func ReadPassword(stdin io.Reader, from string) (string, error) {
	if from == "" {
		return "", nil
	}
	in := stdin
	if from != "-" {
		f, err := os.Open(from)
		if err != nil {
			return "", &usageError{err}
		}
		defer func() { _ = f.Close() }() // it was only read
		in = f
	}
	text, err := io.ReadAll(io.LimitReader(textfile.NewReader(in), passwordBytesMax+1))
	password := strings.TrimRight(string(text), "\r\n")
	switch {
	case err != nil:
		return "", err
	case password == "":
		return "", Usagef("--password-file %s: the file is empty", from)
	case len(text) <= passwordBytesMax && textfile.Check(password) != nil: // the limit may have cut a character
		return "", Usagef("--password-file %s: %w", from, textfile.Check(password))
	case len(text) > passwordBytesMax, strings.ContainsAny(password, "\r\n"):
		return "", Usagef("--password-file %s: a password is one line of at most %d bytes", from, passwordBytesMax)
	}
	return password, nil
}
