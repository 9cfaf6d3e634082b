package main

import (
	"strings"
	"testing"

	"millrace/tools/millrace/cli"
)

// notesIn returns the notices among what a command has said.
func notesIn(said string) (notes string) {
	for line := range strings.Lines(said) {
		if note, ok := strings.CutPrefix(line, "note: "); ok {
			notes += note
		}
	}
	return strings.TrimSpace(notes)
}

func TestUnknownUserGetsANotice(t *testing.T) {
	t.Parallel()
	try := authorizing(t)
	const noUser = "millrace user list has no user alcie; did you mean alice?"
	for _, c := range []struct{ args, want string }{
		{"user add alice", ""},
		{"acl list alcie", noUser},
		{"acl check alcie", noUser},
		{"acl allow alcie --produce *", noUser},
		{"acl deny User:alcie --topic *", noUser},
		{"acl allow alice --produce ordres", "there is no topic ordres yet"},
		{"acl allow alice --produce logs-*", ""},
		{"acl allow CN=bob --produce *", ""},
		{"acl allow * --produce *", ""},
		{"quota set --user alcie --produce 1MB", noUser},
		{"quota set --user alice --produce 1MB", ""},
		{"quota set --client-id x --produce 1MB", ""},
	} {
		if _, said, err := try("", strings.Fields(c.args)...); err != nil || notesIn(said) != c.want {
			t.Errorf("%s: %v, said %q, want %q", c.args, err, said, c.want)
		}
	}
}

func TestCreationByTheWayGetsANotice(t *testing.T) {
	t.Parallel()
	s := newRealShell(t)
	s.run("topic", "create", "orders", "-r", "1")
	for _, c := range []struct{ args, want string }{
		{"produce ordres one two", "topic ordres did not exist and was created"},
		{"produce orders hello", ""},
		{"group reset-offsets billing --topic orders --to start --execute", "there is no group billing, so the reset creates it"},
		{"group reset-offsets biling --topic orders --to start", "there is no group biling, so the reset creates it; did you mean billing?"},
		{"group reset-offsets billing --topic orders --to start --execute", ""},
		{"consume orders odrers --group billing --max 1", "there is no topic odrers: waiting for it to be created"},
		{"consume orders --group biling --exit-at-end", "there is no group biling, so consuming creates it; did you mean billing?"},
	} {
		if _, said, err := s.try("", strings.Fields(c.args)...); err != nil || notesIn(said) != c.want {
			t.Errorf("%s: %v, said %q, want %q", c.args, err, said, c.want)
		}
	}
}

func TestUnfitDeadLetterTopicGetsANotice(t *testing.T) {
	t.Parallel()
	s := newRealShell(t)
	s.run("topic", "create", "dlq.jobs", "-r", "1")
	const use = "group:queue errors.deadletterqueue.topic.name="
	for _, c := range []struct{ args, want string }{
		{use + "jobs", "the name jobs does not begin with dlq. (errors.deadletterqueue.topic.name.prefix)"},
		{use + "dlq.jbos", "there is no topic dlq.jbos"},
		{use + "dlq.jobs", "topic dlq.jobs lacks errors.deadletterqueue.group.enable=true"},
		{"topic:dlq.jobs errors.deadletterqueue.group.enable=true", ""},
		{use + "dlq.jobs", ""},
		{use, ""},
		{"broker errors.deadletterqueue.auto.create.topics.enable=true", ""},
		{use + "dlq.new", ""},
	} {
		_, said, err := s.try("", strings.Fields("config set "+c.args)...)
		if _, reason, _ := strings.Cut(notesIn(said), "dead letters will be dropped: "); err != nil || reason != c.want {
			t.Errorf("%s: %v, said %q, want %q", c.args, err, said, c.want)
		}
	}
}

func TestConsumingFromTheEndToTheEndGetsANotice(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.run("topic", "create", "a", "-r", "1")
	for args, want := range map[string]bool{"-e": true, "-e --from start": false, "--until end": false} {
		if _, said, err := s.try("", strings.Fields("consume a "+args)...); err != nil || strings.Contains(notesIn(said), "--from start") != want {
			t.Errorf("%s: %v, said %q", args, err, said)
		}
	}
}

func TestInternalTopicIsDeletedOnlyByForce(t *testing.T) {
	t.Parallel()
	s := newRealShell(t)
	s.run("topic", "create", "a", "-r", "1")
	s.run("group", "reset-offsets", "g", "--topic", "a", "--to", "start", "--execute")
	if _, _, err := s.try("", "topic", "delete", "a", "__consumer_offsets"); !cli.IsUsage(err) || !strings.Contains(err.Error(), "committed offsets") {
		t.Errorf("without --force: %v", err)
	}
	if got := s.run("topic", "delete", "a", "__consumer_offsets", "--force"); got != "deleted a\ndeleted __consumer_offsets\n" {
		t.Errorf("with --force: %q", got)
	}
}
