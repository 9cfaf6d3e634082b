package main

import (
	"strings"
	"testing"
)

func TestAddPartitionsWarnsThatKeysOfACompactedTopicMove(t *testing.T) {
	s := newRealShell(t)
	s.run("topic", "create", "plain", "-p", "1")
	s.run("topic", "create", "empty", "filled", "-p", "1", "--config", "cleanup.policy=compact,delete")
	for _, topic := range []string{"plain", "filled"} {
		s.run("produce", topic, "--key", "k", "v")
	}
	for _, c := range []struct {
		flag, says string
		partitions int
	}{{"--dry-run", "filled would have 3 partitions", 1}, {"--dry-run=false", "filled has 3 partitions", 3}} {
		_, notes, err := s.try("", "topic", "add-partitions", "plain", "empty", "filled", "-p", "3", c.flag)
		if err != nil || !strings.Contains(notes, c.says) || !strings.Contains(notes, "note: filled is compacted") || strings.Count(notes, "keys move") != 1 {
			t.Errorf("%s: %v\n%s", c.flag, err, notes)
		}
		var rows []struct{ Partitions int }
		if decode(t, s.run("topic", "list", "filled", "--json"), &rows); rows[0].Partitions != c.partitions {
			t.Errorf("%s leaves %d partitions", c.flag, rows[0].Partitions)
		}
	}
	if _, _, err := s.try("", "topic", "add-partitions", "filled", "-p", "2", "--dry-run"); err == nil {
		t.Error("a dry run accepts fewer partitions")
	}
}
