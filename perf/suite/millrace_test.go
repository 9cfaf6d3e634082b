package main

import (
	"strings"
	"testing"

	"millrace/broker/config"
)

func TestD1AcknowledgesBeforeItFlushes(t *testing.T) {
	file, err := config.Parse(strings.NewReader(unflushedSettings), "D1")
	if err != nil {
		t.Fatal(err)
	}
	if !config.AcksBeforeFlush(file.Values) {
		t.Errorf("a broker with %v flushes first", file.Values)
	}
}
