package testcluster

import (
	"bytes"
	"log/slog"
	"sync"
	"testing"

	"millrace/broker"
)

// LogLines collects what a broker logs.
type LogLines struct {
	mu   sync.Mutex
	text bytes.Buffer
}

// Write implements io.Writer.
func (l *LogLines) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

// String returns the lines so far.
func (l *LogLines) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// Collect makes a broker log to l.
func (l *LogLines) Collect(o *broker.Options) { o.Logger = slog.New(slog.NewTextHandler(l, nil)) }

// testLogger returns a logger that writes to the test's log.
func testLogger(t testing.TB, level slog.Level) *slog.Logger {
	return slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: level}))
}
