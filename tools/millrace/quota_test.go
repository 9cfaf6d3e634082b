package main

import (
	"strings"
	"testing"
)

func TestQuotaCommands(t *testing.T) {
	s := newShell(t)
	for _, step := range []struct{ command, want string }{
		{"set --user alice --produce 10MB", "user alice: produce 10MiB/s\n"},
		{"set --user alice --client-id reports --consume 1000 --request-time 20%", "user alice, client-id reports: consume 1000/s, request-time 20\n"},
		{"set --default-user --produce 1MiB/s --mutations 0.5", "default user: produce 1MiB/s, mutations 0.5\n"},
		{"set --user alice --consume 5k --produce none", "user alice: produce none, consume 5KiB/s\n"},
		{"delete --default-user", "deleted the quotas of default user\n"},
	} {
		if got := s.run(append([]string{"quota"}, strings.Fields(step.command)...)...); got != step.want {
			t.Errorf("%s: %q, want %q", step.command, got, step.want)
		}
	}
	if out := s.run("quota", "list", "--user", "alice"); strings.Count(out, "alice") != 2 || !strings.Contains(out, "5KiB/s") || !strings.Contains(out, "reports") {
		t.Errorf("list:\n%s", out)
	}
	if out := s.run("quota", "list", "--json"); !strings.Contains(out, `"consume": 5120`) || !strings.Contains(out, `"produce": null`) {
		t.Errorf("list as JSON:\n%s", out)
	}
	for command, words := range map[string]string{
		"set --produce 10MB":                      "needs an entity",
		"set --user alice":                        "no limit is given",
		"set --user alice --produce much":         "bytes per second",
		"set --user alice --produce 0":            "must be greater than 0",
		"set --user alice --request-time x":       "not a number",
		"set --user a --default-user --produce 1": "default-user",
		"delete --user alicia":                    "user alicia has no quota",
	} {
		if _, _, err := s.try("", append([]string{"quota"}, strings.Fields(command)...)...); err == nil || !strings.Contains(err.Error(), words) {
			t.Errorf("%s: %v, want %q", command, err, words)
		}
	}
}
