package load

import (
	"context"
	"encoding/json"
	"os/exec"
	"testing"
	"time"

	"millrace/internal/testkit/testrecords"
	"millrace/tools/test/chaos/history"
)

// foreignTarget is for clients that ask no broker: what they print is made up.
func foreignTarget(t *testing.T) *Target {
	t.Helper()
	recorder, err := history.NewRecorder("")
	if err != nil {
		t.Fatal(err)
	}
	return &Target{Topics: []string{"t"}, Partitions: 1, Recorder: recorder}
}

// produce runs a producer with a client until something was answered, and then until it ends.
func produce(t *testing.T, script string) (history.Counts, []history.Violation) {
	t.Helper()
	target := foreignTarget(t)
	p, err := NewForeignProducer(target, exec.Command("sh", "-c", script), 0, history.Idempotent, 1000, 100, 1)
	if err != nil {
		t.Fatal(err)
	}
	draining, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	loading, stop := context.WithCancel(draining)
	done := make(chan struct{})
	go func() { p.Run(loading, draining); close(done) }()
	for c := target.Recorder.Counts(); c.Acked+c.Unknown < 50 && draining.Err() == nil; c = target.Recorder.Counts() {
		time.Sleep(time.Millisecond)
	}
	stop()
	<-done
	if n := p.Waiting(); n != 0 {
		t.Errorf("%d records have no answer", n)
	}
	violations, counts, err := target.Recorder.Abandon()
	if err != nil {
		t.Fatal(err)
	}
	return counts, violations
}

func TestForeignProducerIsAnswered(t *testing.T) {
	counts, violations := produce(t, `sed -u 's/.*"id":\([0-9]*\).*/{"id":\1,"offset":\1}/'`) // every record at the next offset
	if counts.Acked != counts.Sent || counts.Unknown != 0 || len(violations) > 0 {
		t.Errorf("%+v, %v", counts, violations)
	}
}

func TestForeignProducerThatDiesIsNoticed(t *testing.T) {
	counts, violations := produce(t, "read line; exit 3")
	if counts.Acked != 0 || counts.Unknown != counts.Sent || len(violations) != 1 || violations[0].Rule != history.Harness {
		t.Errorf("%+v, %v", counts, violations)
	}
}

func TestForeignReaderTellsWhatItIsShown(t *testing.T) {
	target, value := sentOne(t)
	r, err := NewForeignReader(target, exec.Command("sh", "-c", `printf %s "$0"; exec sleep 1000`, printed(t, message{Topic: "t", Value: value}, message{Error: "out of range"})), 0)
	if err != nil {
		t.Fatal(err)
	}
	counts, violations := untilBroken(t, target, r.Run)
	if counts.Shown != 1 || r.Position(history.Where{Topic: "t"}) != 1 || len(violations) != 1 || violations[0].Rule != history.DataLoss {
		t.Errorf("%+v, %v", counts, violations)
	}
}

func TestForeignMemberThatGoesBehindItsCommitIsFound(t *testing.T) {
	target, value := sentOne(t)
	joined := printed(t, message{Event: "assigned", Topic: "t"}, message{Topic: "t", Value: value})
	committed := printed(t, message{Event: "committed", Topic: "t", Offset: 1})
	m := NewForeignMember(target, func() *exec.Cmd {
		return exec.Command("sh", "-c", `printf %s "$0"; read answer; printf %s "$1$0"; exec sleep 1000`, joined, committed)
	}, "g", 0, 1)
	staying, stop := context.WithCancel(t.Context())
	stop() // it does not leave any more
	counts, violations := untilBroken(t, target, func(ctx context.Context) error { return m.Run(ctx, staying) })
	if counts.Shown != 2 || m.Position(history.Where{Topic: "t"}) != 1 || len(violations) != 1 || violations[0].Rule != history.CommitBack {
		t.Errorf("%+v, %v", counts, violations)
	}
}

// sentOne is a target to which one record was sent, with this value.
func sentOne(t *testing.T) (target *Target, value []byte) {
	t.Helper()
	target, value = foreignTarget(t), make([]byte, 20)
	testrecords.Put(value, testrecords.New(0, 0))
	target.Recorder.Add(history.Event{Kind: history.Send, Where: history.Where{Topic: "t"}, ID: testrecords.New(0, 0)})
	return target, value
}

// printed is what a client prints.
func printed(t *testing.T, messages ...message) string {
	t.Helper()
	var lines string
	for _, m := range messages {
		line, err := json.Marshal(m)
		if err != nil {
			t.Fatal(err)
		}
		lines += string(line) + "\n"
	}
	return lines
}

// untilBroken runs a client until a rule is broken.
func untilBroken(t *testing.T, target *Target, run func(context.Context) error) (history.Counts, []history.Violation) {
	t.Helper()
	ctx, stop := context.WithTimeout(t.Context(), patience)
	defer stop()
	go func() { <-target.Recorder.Broken(); stop() }()
	if err := run(ctx); err != nil {
		t.Error(err)
	}
	violations, counts, err := target.Recorder.Abandon()
	if err != nil {
		t.Fatal(err)
	}
	return counts, violations
}
