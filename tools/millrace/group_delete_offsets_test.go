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
	for args, want := range map[string]string{
		"g --topic a,c": "no offset in c", "g --topic a:0,5": "no offset in a:5", "othre --topic a": "there is no group othre; did you mean other?",
	} {
		if _, _, err := s.try("", strings.Fields("group delete-offsets "+args)...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", args, err)
		}
	}
	if out := s.run("group", "delete-offsets", "g", "--topic", "a:1"); strings.Count(out, "\na ") != 1 || readers("a") != "g other " {
		t.Errorf("after one partition, a is read by %s:\n%s", readers("a"), out)
	}
	if out := s.run("group", "delete-offsets", "g", "--topic", "a"); strings.Count(out, "\na ") != 1 || readers("a") != "other " || readers("b") != "g " {
		t.Errorf("a is read by %s, and b by %s:\n%s", readers("a"), readers("b"), out)
	}
}
