package main

import (
	"strings"
	"testing"
	"time"
)

func TestTransfersShareTheRateAndTheRequests(t *testing.T) {
	const ms = time.Millisecond
	q, began := &queue{bytesPerSecond: 100e6, requestsPerSecond: 1000, latency: 4 * ms}, time.Unix(1e9, 0)
	for _, c := range []struct {
		name          string
		arrives, done time.Duration
		bytes         int
	}{
		{"a small transfer costs a request", 0, 5 * ms, 4096},
		{"a large one costs its bytes, and does not wait for the other's latency", 0, 15 * ms, 1e6},
		{"a small one waits behind it", 2 * ms, 16 * ms, 512},
		{"an idle queue has saved nothing", 1000 * ms, 1014 * ms, 1e6},
	} {
		if done := q.accept(began.Add(c.arrives), c.bytes).Sub(began); done.Round(time.Microsecond) != c.done {
			t.Errorf("%s: done after %v, want %v", c.name, done, c.done)
		}
	}
	few := &queue{bytesPerSecond: 1e12, requestsPerSecond: 1000}
	if done := few.accept(began, 2*requestBytes+1).Sub(began); done.Round(time.Microsecond) != 3*ms {
		t.Errorf("a transfer of three requests is done after %v", done)
	}
}

func TestTheImageKeepsItsBytesAndEndsAtItsSize(t *testing.T) {
	m := &image{data: make([]byte, 8), queue: &queue{bytesPerSecond: 1e12, requestsPerSecond: 1e9}}
	if n, _ := m.Write(t.Context(), nil, []byte("abcdef"), 4); n != 4 {
		t.Errorf("%d bytes were written", n)
	}
	for offset, want := range map[int64]string{5: "bcd", 8: "", 100: ""} {
		result, _ := m.Read(t.Context(), nil, make([]byte, 16), offset)
		if got, _ := result.Bytes(nil); string(got) != want {
			t.Errorf("offset %d has %q, want %q", offset, got, want)
		}
	}
}

func TestWrongFlagsAreNamed(t *testing.T) {
	for args, want := range map[string]string{
		"": "-dir", "-dir d -fs zfs": "-fs", "-dir d -gb NaN": "-gb", "-dir d -mb 0": "-mb", "-dir d -iops -1": "-iops", "-dir d -latency -1s": "-latency", "-dir d x": `"x"`,
	} {
		if _, err := parseOptions(strings.Fields(args)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", args, err)
		}
	}
}
