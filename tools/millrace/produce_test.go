package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/tools/millrace/cli"
)

func TestInterruptedProduceFailsWithoutAllAcknowledgements(t *testing.T) {
	c, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "a"))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	ctx, interrupt := context.WithCancel(t.Context())
	c.ControlKey(int16(kmsg.Produce), func(kmsg.Request) (kmsg.Response, error, bool) {
		interrupt()
		return nil, nil, true // no response
	})
	root := newRootCommand()
	root.SetArgs([]string{"produce", "a", "x", "-b", c.ListenAddrs()[0]})
	root.SetErr(io.Discard)
	if err := root.ExecuteContext(ctx); err == nil || !strings.Contains(err.Error(), "1 record(s) had no response") {
		t.Errorf("the error is %v", err)
	}
}

func TestLineWithoutTheSeparatorStops(t *testing.T) {
	s := newShell(t)
	s.run("topic", "create", "a", "-r", "1", "-p", "1")
	for _, c := range []struct{ input, line, written string }{
		{"k1:v1\nplain\nk2:v2\n", "line 2", "k1=v1\n"},
		{"k3:v3\r\n\r\nk4:\r\nplain\r\n", "line 4", "k3=v3\nk4=\n"},
	} {
		if _, said, err := s.try(c.input, "produce", "a", "--key-separator", ":"); err == nil || !strings.Contains(err.Error(), c.line) {
			t.Errorf("%q: %v, %s", c.input, err, said)
		}
		if got := s.run("consume", "a", "--from", fmt.Sprintf("-%d", strings.Count(c.written, "\n")), "--exit-at-end", "-f", `%k=%v\n`); got != c.written {
			t.Errorf("%q: the topic has %q", c.input, got)
		}
	}
	for _, record := range []string{"plain", ""} {
		if _, _, err := s.try("", "produce", "a", "k:v", record, "--key-separator", ":"); !cli.IsUsage(err) {
			t.Errorf("the argument %q: %v", record, err)
		}
	}
}

func TestBlankLinesAndCRLineEndsAreOrdinary(t *testing.T) {
	s := newShell(t)
	s.run("topic", "create", "a", "-r", "1", "-p", "1")
	for input, noted := range map[string]bool{"k:1\nl:2\n\n": false, "k:1\r\nl:2\r\n \r\n": false, "k:1\rl:2\r\r": true} {
		if _, said, err := s.try(input, "produce", "a", "--key-separator", ":"); err != nil || strings.Contains(said, "each CR ends a record") != noted {
			t.Errorf("%q: %v, %s", input, err, said)
		}
	}
	if got := s.run("consume", "a", "--from", "start", "-e", "-f", "%k=%v "); got != strings.Repeat("k=1 l=2 ", 3) {
		t.Errorf("the topic has %q", got)
	}
	if _, said, err := s.try("a\n\n", "produce", "a"); err != nil || notesIn(said) != "line 2, the last one, is blank and counts as a record" {
		t.Errorf("without a separator: %v, %s", err, said)
	}
}

// The client drops what the broker says about the records of a batch.
func TestRefusedRecordsAreExplained(t *testing.T) {
	answer := kmsg.NewProduceResponseTopicPartition()
	answer.ErrorCode, answer.ErrorMessage = kerr.InvalidRecord.Code, kmsg.StringPtr("one or more records have been rejected")
	for i := range int32(2) {
		answer.ErrorRecords = append(answer.ErrorRecords, kmsg.ProduceResponseTopicPartitionErrorRecord{RelativeOffset: i, ErrorMessage: kmsg.StringPtr("it has no key")})
	}
	_, _, err := refusing(t, answer).try("", "produce", "a", "x", "y")
	if err == nil || !strings.Contains(err.Error(), "INVALID_RECORD: it has no key (and 1 more of the batch)") {
		t.Errorf("the error is %v", err)
	}
}

func TestTimeoutNamesARefusalWithoutAMessage(t *testing.T) {
	t.Parallel()
	answer := kmsg.NewProduceResponseTopicPartition()
	answer.ErrorCode = kerr.NotEnoughReplicas.Code
	if _, _, err := refusing(t, answer).try("", "produce", "a", "x", "--timeout", "2s"); !errors.Is(err, kerr.NotEnoughReplicas) {
		t.Errorf("the error is %v", err)
	}
}
