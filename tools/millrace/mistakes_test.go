package main

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// paymentsShell has the topic payments with 300 records in partition 0, of which the first 100 are two days old, and none in partition 1.
// The group billing has read 10 of them, and the group audit all.
func paymentsShell(t *testing.T) shell {
	s := newRealShell(t)
	s.run("topic", "create", "payments", "-r", "1", "-p", "2")
	for _, part := range []struct {
		records int
		age     time.Duration
	}{{100, 48 * time.Hour}, {200, 0}} {
		line := fmt.Sprintf(`{"value": "payment", "timestamp": %d}`+"\n", time.Now().Add(-part.age).UnixMilli())
		s.says(strings.Repeat(line, part.records), "produce payments --json -p 0")
	}
	s.run("group", "reset-offsets", "billing", "--topic", "payments:0", "--to", "10", "--execute")
	s.run("group", "reset-offsets", "audit", "--topic", "payments", "--to", "end", "--execute")
	return s
}

// says runs a command line, and checks its output and its error for some texts. One that begins with "!" must be absent, and an error
// must be expected with one that begins with "error: ". It returns the standard output.
func (s shell) says(input, line string, texts ...string) string {
	s.t.Helper()
	out, notices, err := s.try(input, strings.Fields(line)...)
	all := out + notices
	if err != nil {
		all += "error: " + err.Error()
	}
	if !strings.Contains(strings.Join(texts, ""), "error: ") {
		texts = append(texts, "!error: ")
	}
	for _, text := range texts {
		if text, absent := strings.CutPrefix(text, "!"); strings.Contains(all, text) == absent {
			s.t.Errorf("%s: %q is there: %t\n%s", line, text, absent, all)
		}
	}
	return out
}

func TestConfigSetShowsTheOldValueAndWhatWillBeDeleted(t *testing.T) {
	t.Parallel()
	s := paymentsShell(t)
	const aged, unread = "older than 1d: up to 100 of the 300 records of payments", "group billing has not read 90 of them"
	s.says("", "config set topic:payments retention.ms=1d --dry-run", "retention.ms: 604800000 (7d, default_config) -> 86400000 (1d)", aged, unread, "!audit", "!to stop them")
	s.says("", "config set topic:payments retention.ms=3600 --dry-run", "retention.ms=3600 is 3.6s; for 1h write 3600s")
	s.says("", "config set topic:payments retention.ms=3d --dry-run", "payments has no such records now", "!billing")
	s.says("", "config set topic:payments retention.ms=30d segment.ms=1d --dry-run", "segment.ms: 604800000", "!will delete")
	s.says("", "config set topic:payments retention.bytes=0 --dry-run", "up to 300 of the 300 records", "has not read 290")
	s.says("", "config set topic:payments retention.bytes=200 --dry-run", "up to about 2", "group billing")
	s.says("", "config set topic:payments cleanup.policy=compact --dry-run", "compaction will remove all but the newest record of each key", "has not read 290")
	s.says("", "config set topic:payments retention.ms=-5", "error: ", "!->")
	s.says("", "config set broker log.retention.hours=24 --dry-run", "log.retention.hours: 168 (default_config) -> 24", aged, unread, "!__consumer_offsets")
	s.says("", "config set broker:1 log.retention.ms=1d --dry-run", "not set (log.retention.hours=168) -> 86400000", aged)

	s.says("", "config set topic:payments retention.ms=forever cleanup.policy=compact", "to stop them: millrace config unset topic:payments retention.ms cleanup.policy")
	s.says("", "config set topic:payments delete.retention.ms=1m --dry-run", "compaction will remove tombstones 1m after")
	s.says("", "config set broker log.retention.ms=1d", "!payments")
	s.says("", "config set broker log.retention.hours=1 --dry-run", "error: ", "log.retention.ms=86400000 among the dynamic settings of all brokers wins", "!will delete")
	s.says("", "config unset topic:payments retention.ms", "retention.ms: -1 -> not set (log.retention.ms=86400000)", "!will delete")
	s.says("", "config unset broker log.retention.ms --dry-run", "log.retention.ms: 86400000 (1d) -> not set")
	s.says("", "config unset topic:payments cleanup.policy", aged, unread, "to stop them: millrace config set topic:payments cleanup.policy=compact")
}

func TestDryRunsNameRecordsAndGroups(t *testing.T) {
	t.Parallel()
	s := paymentsShell(t)
	s.says("", "topic delete payments none --dry-run", "would delete payments: 300 records in 2 partitions", "error: none",
		"group billing, with 0 members, has not read 290 of them, and would lose its offsets", "group audit, with 0 members, has read them all")
	s.says("", "topic trim payments --before 1d --dry-run", "would delete 100 of 300 records of payments\n  partition 0: offsets 0 to 99\n", "billing, with 0 members, has not read 90 of them")
	s.says("", "topic trim payments:1 --before end --dry-run", "would delete 0 of 0 records", "!billing")
	s.says("", "topic trim payments --before 5 --dry-run", "would delete 5 of 300", "error: payments:1: ", "beyond the end")
	s.says("", "topic trim __consumer_offsets --before end --dry-run", "error: __consumer_offsets: an internal topic")
	s.run("config", "set", "broker", "delete.topic.enable=false", "log.cleanup.policy=compact")
	s.says("", "topic delete payments --dry-run", "error: payments", "delete.topic.enable=false", "!would delete")
	s.says("", "topic trim payments --before end --dry-run", "error: payments", "cleanup.policy lacks delete", "!would delete")
	if got := strings.Count(s.run("consume", "payments", "--from", "start", "-n", "300"), "payment"); got != 300 {
		t.Errorf("%d records are left", got)
	}
}

func TestGroupCommandsSayWhatAGroupHasLost(t *testing.T) {
	t.Parallel()
	s := paymentsShell(t)
	s.says("", "group describe billing", "!deleted")
	s.run("topic", "trim", "payments:0", "--before", "100")
	s.says("", "group describe billing audit", "billing: 90 records were deleted before the group read them (payments:0 starts at 100)", "!audit: 0")
	s.says("", "topic delete payments --dry-run", "200 records", "has not read 200 of them")
	s.run("topic", "trim", "payments:0", "--before", "end")
	s.says("", "group list", "deleted before these groups read them: billing;")
	var lines []map[string]any
	if decode(t, s.run("group", "describe", "billing", "--json"), &lines); lines[0]["lost"] != 290.0 || lines[0]["lag"] != 290.0 || lines[0]["age_ms"] != nil || lines[1]["lost"] != 0.0 {
		t.Errorf("%v", lines)
	}
}

func TestResetIsUndoneAndRepeatedFromItsOwnOutput(t *testing.T) {
	t.Parallel()
	s := paymentsShell(t)
	committed := func(want string) {
		t.Helper()
		var lines []map[string]any
		if decode(t, s.run("group", "describe", "billing", "--json"), &lines); fmt.Sprint(lines[0]["committed"], lines[1]["committed"]) != want {
			t.Errorf("want %s: %v", want, lines)
		}
	}
	const fromFile = "group reset-offsets billing --from-file - "
	described := s.run("group", "describe", "billing")
	printed := s.run("group", "reset-offsets", "billing", "--to", "end", "--execute")
	s.says(printed, fromFile+"--undo", "nothing was changed")
	committed("300 0")
	undone := s.says(printed, fromFile+"--undo --execute")
	committed("10 <nil>")
	s.says(undone, fromFile+"--undo --execute")
	committed("300 0")
	s.says(described, fromFile+"--execute")
	committed("10 0")
	s.says(printed, fromFile+"--topic payments:1 --execute", "--undo goes back")
	committed("10 0")
	s.says("payments,0,999\n", fromFile+"--execute", "beyond the end of payments:0 (offset 300)")
	committed("300 0")

	s.says("payments,0,5\npayments,2,5\n", fromFile+"--execute", "error: line 2: payments has no partition 2")
	s.says("payments,0,5\nnone,0,5\n", fromFile+"--execute", "error: none")
	s.says("payments,0,5\n", fromFile+"--undo --execute", "error: --undo needs the column FROM")
	s.says("payments,0,5\n", fromFile+"--topic other", "error: --topic other selects no offset")
	s.says("", fromFile+"--to end", "error: reset-offsets takes either")
	s.says("", "group reset-offsets billing --to end --undo", "error: --undo needs --from-file")
	committed("300 0")
}
