package meter

import (
	"fmt"
	"io"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"millrace/internal/printable"
	"millrace/tools/millrace/units"
)

const (
	terminalInterval = 200 * time.Millisecond
	logInterval      = 10 * time.Second
	// rateWindow is the time over which the rate is averaged, so that the estimate follows a change of a throttle.
	rateWindow = 30 * time.Second
)

// Meter shows the progress of one operation. It must be used by one goroutine at a time.
type Meter struct {
	w     io.Writer
	width func() int // columns of the terminal; 0 if w is none
	now   func() time.Time
	begin time.Time // nothing is shown before it

	state       string
	done, total int64
	samples     []sample // oldest first; only the first one may be older than rateWindow

	shownAt    time.Time // zero if nothing was shown yet
	shownState string
	stale      bool // the last update was not shown
	open       bool // the terminal's cursor is at the end of the meter's line
}

type sample struct {
	at   time.Time
	done int64
}

// New returns a Meter that writes to w. An operation that ends within delay prints nothing.
func New(w io.Writer, delay time.Duration) *Meter {
	w = printable.Exact(w) // the meter moves the cursor, and escapes its text itself
	return &Meter{w: w, width: func() int { return terminalWidth(w) }, now: time.Now, begin: time.Now().Add(delay)}
}

func terminalWidth(w io.Writer) int {
	f, ok := w.(*os.File)
	if !ok || os.Getenv("TERM") == "dumb" {
		return 0
	}
	size, err := unix.IoctlGetWinsize(int(f.Fd()), unix.TIOCGWINSZ)
	switch {
	case err != nil:
		return 0
	case size.Col == 0: // a serial line, for example
		return 80
	}
	return int(size.Col)
}

// Update reports the state of the operation in words, and that done of total bytes are processed. A total of 0 means that
// there are no bytes to show. The rate starts anew when done decreases.
func (m *Meter) Update(state string, done, total int64) {
	now, state := m.now(), printable.Escape(state)
	if done < m.done || m.total == 0 {
		m.samples = nil
	}
	m.stale = m.stale || state != m.state || total > 0
	m.state, m.done, m.total = state, done, total
	for len(m.samples) > 1 && now.Sub(m.samples[1].at) >= rateWindow {
		m.samples = m.samples[1:]
	}
	if n := len(m.samples); n == 0 || now.Sub(m.samples[n-1].at) >= time.Second {
		m.samples = append(m.samples, sample{now, done})
	}
	if !m.stale || now.Before(m.begin) {
		return
	}
	since := now.Sub(m.shownAt)
	if state != m.shownState || since >= logInterval || since >= terminalInterval && m.width() > 0 {
		m.show(now)
	}
}

// UpdateRemaining is Update for an operation of which only the remaining bytes are known. Bytes that are added to it raise
// the total.
func (m *Meter) UpdateRemaining(state string, remaining int64) {
	done := m.done + max(m.Remaining()-remaining, 0)
	m.Update(state, done, done+remaining)
}

// Remaining returns the bytes that remained at the last update.
func (m *Meter) Remaining() int64 { return m.total - m.done }

// Printf prints a line of its own between the updates.
func (m *Meter) Printf(format string, args ...any) {
	m.endLine()
	fmt.Fprintln(m.w, printable.Escape(fmt.Sprintf(format, args...)))
}

// Close shows the last update, unless nothing was shown at all, and ends the line.
func (m *Meter) Close() {
	if m.stale && !m.shownAt.IsZero() {
		m.show(m.now())
	}
	m.endLine()
}

func (m *Meter) endLine() {
	if m.open {
		fmt.Fprintln(m.w)
		m.open = false
	}
}

func (m *Meter) show(now time.Time) {
	m.shownAt, m.shownState, m.stale = now, m.state, false
	state, amounts := []rune(m.state), m.amounts(now)
	width := m.width()
	if width == 0 {
		fmt.Fprintln(m.w, m.state+amounts)
		return
	}
	// A line that wraps cannot be rewritten. The state is shortened first.
	if room := max(width-1-len(amounts), 0); len(state) > room {
		state = state[:room]
	}
	fmt.Fprintf(m.w, "\r%s%.*s\x1b[K", string(state), width-1, amounts)
	m.open = true
}

// amounts returns the part of a line that follows the state. It is ASCII.
func (m *Meter) amounts(now time.Time) string {
	if m.total <= 0 {
		return ""
	}
	done := min(m.done, m.total)
	text := fmt.Sprintf(": %s of %s (%d%%)", units.FormatSize(done), units.FormatSize(m.total), int(100*(float64(done)/float64(m.total))))
	elapsed := now.Sub(m.samples[0].at)
	if elapsed < terminalInterval {
		return text
	}
	rate := float64(m.done-m.samples[0].done) / elapsed.Seconds()
	text += ", " + units.FormatSize(int64(rate)) + "/s"
	if left := float64(m.total-done) / rate; done < m.total && left < (365*units.Day).Seconds() {
		text += ", " + units.FormatDuration(time.Duration((left+0.5)*float64(time.Second))) + " left"
	}
	return text
}
