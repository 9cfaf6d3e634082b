package main

import (
	"strings"
	"testing"
)

func TestOffsetsOfOneTopicAreDeleted(t *testing.T) {
	t.Parallel()
	s := newRealShell(t)
	s.run("topic", "create", "a", "b", "-r", "1", "-p", "2")
	s.run("group", "reset-offsets", "g", "--topic", "a,b", "--to", "start", "--execute")
	s.run("group", "reset-offsets", "other", "--topic", "a", "--to", "start", "--execute")
	readers := func(topic string) (names string) {
		var groups []struct{ Group string }
		decode(t, s.run("group", "list", "--topic", topic, "--json"), &groups)
		for _, g := range groups {
			names += g.Group + " "
		}
		return names
	}
	for _, args := range []string{"g --topic a,c", "g --topic a:0,5", "missing --topic a"} {
		if _, _, err := s.try("", strings.Fields("group delete-offsets "+args)...); err == nil {
			t.Errorf("%s succeeds", args)
		}
	}
	if out := s.run("group", "delete-offsets", "g", "--topic", "a:1"); strings.Count(out, "\na ") != 1 || readers("a") != "g other " {
		t.Errorf("after one partition, a is read by %s:\n%s", readers("a"), out)
	}
	if out := s.run("group", "delete-offsets", "g", "--topic", "a"); strings.Count(out, "\na ") != 1 || readers("a") != "other " || readers("b") != "g " {
		t.Errorf("a is read by %s, and b by %s:\n%s", readers("a"), readers("b"), out)
	}
}
