package history

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"time"
)

// Recorder writes events to a file and passes them to a Checker. It is safe for concurrent use. Events are checked in the
// order of the calls of Add.
type Recorder struct {
	began time.Time

	mu      sync.Mutex
	file    *os.File
	out     *bufio.Writer
	line    []byte
	checker *Checker
	pauses  pauses
	broken  chan struct{} // closed at the first violation
	err     error
}

// NewRecorder returns a Recorder that writes to a new file. If path is "", it only checks the events.
func NewRecorder(path string) (*Recorder, error) {
	r := &Recorder{began: time.Now(), checker: NewChecker(), broken: make(chan struct{}), out: bufio.NewWriter(io.Discard)}
	if path == "" {
		return r, nil
	}
	f, err := os.Create(path)
	if err != nil {
		return nil, err
	}
	r.file, r.out = f, bufio.NewWriterSize(f, 1<<20)
	return r, nil
}

// Add records events of one client, in this order, with the current time.
func (r *Recorder) Add(events ...Event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	at := time.Since(r.began)
	before := len(r.checker.violations)
	for i := range events {
		e := &events[i]
		e.At = at
		r.line = append(e.AppendTo(r.line[:0]), '\n')
		if _, err := r.out.Write(r.line); err != nil && r.err == nil {
			r.err = err
		}
		r.checker.Add(e)
		r.pauses.add(e)
	}
	if before == 0 && len(r.checker.violations) > 0 {
		close(r.broken)
	}
}

// Brokef records that the run could not continue.
func (r *Recorder) Brokef(format string, args ...any) {
	r.Add(Event{Kind: Broken, Text: fmt.Sprintf(format, args...)})
}

// Broken returns a channel that is closed at the first violation.
func (r *Recorder) Broken() <-chan struct{} { return r.broken }

// Pause returns for how long a partition has acknowledged nothing with acks=all, without the time of faults.
func (r *Recorder) Pause(w Where) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.pauses.at(w, time.Since(r.began))
}

// Counts returns the counts so far.
func (r *Recorder) Counts() Counts {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.checker.Counts()
}

// Finish runs the final checks and closes the file.
func (r *Recorder) Finish() ([]Violation, Counts, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	violations := r.checker.Finish()
	return violations, r.checker.Counts(), r.close()
}

// Abandon closes the file and returns the violations so far, for a run that was not completed.
func (r *Recorder) Abandon() ([]Violation, Counts, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.checker.Violations(), r.checker.Counts(), r.close()
}

func (r *Recorder) close() error {
	err := errors.Join(r.err, r.out.Flush())
	if r.file != nil {
		err = errors.Join(err, r.file.Close())
		r.file = nil
	}
	return err
}

// Check checks a recorded history again.
func Check(in io.Reader) ([]Violation, Counts, error) {
	c := NewChecker()
	lines := bufio.NewScanner(in)
	lines.Buffer(nil, 1<<20)
	for n := 1; lines.Scan(); n++ {
		e, err := Parse(lines.Text())
		if err != nil {
			return nil, Counts{}, fmt.Errorf("line %d: %w", n, err)
		}
		c.Add(&e)
	}
	if err := lines.Err(); err != nil {
		return nil, Counts{}, err
	}
	return c.Finish(), c.Counts(), nil
}
