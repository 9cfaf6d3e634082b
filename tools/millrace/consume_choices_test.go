package main

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/internal/testkit/must"
	"millrace/tools/millrace/cli"
)

// sortedWords runs a command, and returns the words of its output in order, and its notices.
func (s shell) sortedWords(args ...string) (words, notices string) {
	s.t.Helper()
	out, notices, err := s.try("", args...)
	if err != nil {
		s.t.Fatalf("%v: %v", args, err)
	}
	return strings.Join(slices.Sorted(strings.FieldsSeq(out)), " "), notices
}

func TestConsumeFollowsTheIsolationLevelOfTheClientFile(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.run("topic", "create", "a", "-r", "1", "-p", "1")
	client := must.Get(kgo.NewClient(kgo.SeedBrokers(s.seeds), kgo.TransactionalID("t"), kgo.DefaultProduceTopic("a")))
	defer client.Close()
	for _, value := range []string{"first", "aborted", "last"} {
		must.OK(t, client.BeginTransaction())
		must.OK(t, client.ProduceSync(t.Context(), kgo.StringRecord(value)).FirstErr())
		must.OK(t, client.EndTransaction(t.Context(), value != "aborted"))
	}
	file := settingsFile(t, "isolation.level=read_committed\ngroup.id=billing\nmax.poll.records=5\nsecurity.protocol=PLAINTEXT\n")
	got, notices := s.sortedWords("consume", "a", "--until", "end", "--command-config", file)
	if got != "first last" || !strings.HasSuffix(notices, ": group.id (use --group), max.poll.records\n") {
		t.Errorf("printed %q and %q", got, notices)
	}
	if got, _ := s.sortedWords("consume", "a", "--until", "end", "--command-config", file, "--read-committed=false"); got != "aborted first last" {
		t.Errorf("the flag does not override the file: %q", got)
	}
	if _, _, err := s.try("", "consume", "a", "-e", "--command-config", settingsFile(t, "isolation.level=committed\n")); !cli.IsUsage(err) {
		t.Errorf("an unknown level: %v", err)
	}
}

func TestConsumeReadsEveryPartitionThatIsNamed(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.run("topic", "create", "a", "-r", "1", "-p", "3")
	for _, p := range []string{"0", "1", "2"} {
		s.run("produce", "a", "-p", p, p)
	}
	for args, want := range map[string]string{"-p 0 -p 2": "0 2", "-p 0,1": "0 1", "-p 1": "1", "-p -1": "0 1 2"} {
		if got, notices := s.sortedWords(strings.Fields("consume a -e -o beginning " + args)...); got != want || notices != "" {
			t.Errorf("%s printed %q and %q, want %q", args, got, notices, want)
		}
	}
	if _, _, err := s.try("", "consume", "a", "-e", "-p", "0,9"); err == nil || err.Error() != "a has no partition 9" {
		t.Errorf("a partition that does not exist: %v", err)
	}
}

func TestConsumeSaysThatAGroupDoesNotStartAtFrom(t *testing.T) {
	t.Parallel()
	s := newRealShell(t)
	s.run("topic", "create", "a", "-r", "1", "-p", "1")
	s.run("produce", "a", "x")
	s.run("group", "reset-offsets", "g", "--topic", "a", "--to", "end", "--execute")
	if _, notices := s.sortedWords("consume", "a", "-e", "-g", "g", "--from-beginning"); !strings.Contains(notices, "group reset-offsets g --to start") {
		t.Errorf("with --from-beginning: %q", notices)
	}
	if _, notices := s.sortedWords("consume", "a", "-g", "g", "--until", "end"); notices != "" {
		t.Errorf("without --from: %q", notices)
	}
}

func TestPatternsSelectTopics(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	for _, topic := range []string{"eu-1", "eu-2", "us-1"} {
		s.run("topic", "create", topic, "-r", "1", "-p", "1")
		s.run("produce", topic, topic)
	}
	for args, want := range map[string]string{"eu-*": "eu-1 eu-2", "eu-* !*2 us-1": "eu-1 us-1", "!eu-?": "us-1", "* eu-1": "eu-1 eu-2 us-1"} {
		if got, notices := s.sortedWords(strings.Fields("consume --until end " + args)...); got != want || notices != "" {
			t.Errorf("consume %s printed %q and %q, want %q", args, got, notices, want)
		}
		var listed []struct{ Topic string }
		decode(t, s.run(strings.Fields("topic list --json "+args)...), &listed)
		var names []string
		for _, l := range listed {
			names = append(names, l.Topic)
		}
		if got := strings.Join(names, " "); got != want {
			t.Errorf("topic list %s printed %q, want %q", args, got, want)
		}
	}
	if _, notices, err := s.try("", "consume", "-e", "eu.*"); err == nil || !strings.Contains(notices, "not a regular expression") {
		t.Errorf("a pattern that matches nothing: %v, %q", err, notices)
	}
	if _, _, err := s.try("", "consume", "-e", "eu-*", "asia"); err == nil || !strings.Contains(err.Error(), "asia") {
		t.Errorf("a missing topic beside a pattern: %v", err)
	}
}
