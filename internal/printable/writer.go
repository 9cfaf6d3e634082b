package printable

import (
	"io"
	"sync"
	"unicode/utf8"
)

type writer struct {
	exact io.Writer

	mu      sync.Mutex // guards partial, and orders the writes
	partial string     // the first bytes of a character whose rest has not been written yet
}

// NewWriter returns a writer that escapes all that passes through it to w, except line feeds and tabs. These lay out the
// output, so names that may contain them still need Escape.
func NewWriter(w io.Writer) io.Writer { return &writer{exact: Exact(w)} }

// Exact returns the writer behind one of NewWriter, for data that must keep every byte. It returns other writers as they are.
func Exact(w io.Writer) io.Writer {
	if escaping, ok := w.(*writer); ok {
		return escaping.exact
	}
	return w
}

func (w *writer) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	text := w.partial + string(p)
	whole := len(text)
	for i := max(whole-utf8.UTFMax+1, 0); i < whole; i++ {
		if !utf8.FullRuneInString(text[i:]) {
			whole = i
		}
	}
	w.partial = text[whole:]
	if _, err := io.WriteString(w.exact, escape(text[:whole], "\n\t")); err != nil {
		return 0, err
	}
	return len(p), nil
}
