package load

import (
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestPausesOfAcknowledgements(t *testing.T) {
	var l OpenLoop
	at := func(ms int) time.Time { return time.UnixMilli(1_000_000).Add(time.Duration(ms) * time.Millisecond) }
	l.acknowledge(at(0), at(1))
	l.acknowledge(at(2), at(503))
	l.acknowledge(at(600), at(2600))
	l.acknowledge(at(601), at(2601))
	for since, want := range map[int]time.Duration{0: 2097, 503: 2097, 1000: 2097, 2600: 1, 2601: 0} { // one that had begun counts whole
		if got := l.Pause(at(since)); got != want*time.Millisecond {
			t.Errorf("since %d: %v, want %d ms", since, got, want)
		}
	}
	if err := l.Flows(t.Context(), at(601), 0); err != nil {
		t.Error(err)
	}
	if err := l.Flows(t.Context(), at(602), 0); !errors.Is(err, ErrPaused) {
		t.Errorf("a record that was due later: %v", err)
	}
}

func TestAnOpenLoopIsAcknowledged(t *testing.T) {
	s := newSandbox(t)
	client, err := s.target.client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	l := StartOpenLoop(t.Context(), client, "a", 1)
	defer l.Stop()
	if err := l.Flows(t.Context(), time.Now(), patience); err != nil || l.Acknowledged() == 0 {
		t.Errorf("%d acknowledged, %v", l.Acknowledged(), err)
	}
}
