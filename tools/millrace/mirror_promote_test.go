package main

import (
	"strings"
	"testing"
	"time"

	"millrace/broker"
	"millrace/broker/mirror"
	"millrace/broker/mirror/promote"
	"millrace/internal/testkit/eventually"
)

func TestPromoteNamesTheWayOnAfterADeletionAtTheSource(t *testing.T) {
	if testing.Short() {
		t.Skip("a switch watches the source for seconds")
	}
	t.Parallel()
	timing := mirror.Timing{
		Timing: promote.Timing{Quiet: time.Second, Ready: 5 * time.Second, Closing: 20 * time.Second},
		Topics: 30 * time.Second, Reopen: 30 * time.Second, Gone: time.Second,
	}
	source, s := newRealShell(t), newHookedShell(t, broker.Hooks{Mirrors: func(o *mirror.Options) { o.Timing = timing }})
	source.run("topic", "create", "a", "b", "c", "-p", "1")
	source.run("produce", "b", "copied")
	s.run("mirror", "start", "old", "--from", source.seeds)
	s.run("consume", "b", "--from", "start", "-n", "1")
	source.run("topic", "delete", "b", "c")
	var ways []string
	eventually.True(t, "promote names both topics", func() bool {
		_, _, err := s.try("", "mirror", "promote", "old", "--dry-run")
		if err == nil {
			t.Fatal("the deleted topics can be promoted")
		}
		ways = strings.Split(err.Error(), "\n")
		return strings.Contains(ways[0], "the source does not have b, c")
	})
	follow := func(way string) string {
		_, command, _ := strings.Cut(way, ": millrace ")
		return s.run(strings.Fields(strings.ReplaceAll(command, "'", ""))...)
	}
	hasTexts(t, follow(ways[1]), "taking writes here: a (1 partition)")
	hasTexts(t, follow(ways[2]), "Promoted by force, and taking writes here: b, c")
	s.run("produce", "b", "new")
	hasTexts(t, s.run("consume", "b", "--from", "start", "-n", "2"), "copied new")
	hasTexts(t, follow(ways[3]), "deleted b deleted c")
}
