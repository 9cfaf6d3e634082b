package main

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/tools/millrace/cli"
)

func TestGroupsShowTotalsAndAges(t *testing.T) {
	s := newRealShell(t)
	s.run("topic", "create", "a", "-r", "1", "-p", "3")
	for _, p := range []string{"0", "1"} {
		old := fmt.Sprintf(`{"value": 1, "timestamp": %d}`, time.Now().Add(-49*time.Hour).UnixMilli())
		s.run("produce", "a", "--json", "-p", p, old, `{"value": 2}`)
	}
	s.run("group", "reset-offsets", "slow", "--topic", "a:0", "--to", "1", "--execute")
	s.run("group", "reset-offsets", "fast", "--topic", "a", "--to", "end", "--execute")
	var list, lines []map[string]any
	if decode(t, s.run("group", "list", "--json"), &list); len(list) != 2 || list[0]["lag"] != 0.0 || list[1]["lag"] != 3.0 {
		t.Errorf("list: %v", list)
	}
	decode(t, s.run("group", "describe", "--all", "--json"), &lines)
	if len(lines) != 6 || lines[0]["age_ms"] != 0.0 || lines[4]["total_lag"] != 3.0 || lines[4]["age_ms"].(float64) < 49*3600e3 {
		t.Errorf("describe: %v", lines)
	}
	out, said, err := s.try("", "group", "describe", "slow")
	if err != nil || strings.Count(out, "\n") != 4 || !strings.Contains(out, "classic  2d1h\n") || said != "slow: total lag 3, oldest unread record 2d1h old, 0 member(s)\n" {
		t.Errorf("%v\n%s%s", err, out, said)
	}
	for _, args := range []string{"group describe", "group describe slow --all"} {
		if _, _, err := s.try("", strings.Fields(args)...); !cli.IsUsage(err) {
			t.Errorf("%s: %v", args, err)
		}
	}
}

func TestOffsetsOfSinglePartitionsAreReset(t *testing.T) {
	s := newRealShell(t)
	s.run("topic", "create", "a", "b", "7", "-r", "1", "-p", "3")
	got := s.run("group", "reset-offsets", "g", "--topic", "a:2,0,b:1", "--topic", "b,7", "--to", "end")
	if got := strings.Join(strings.Fields(strings.ReplaceAll(got, "- ", ""))[4:], ""); got != "a20a00b10b00b10b20700710720" {
		t.Errorf("the plan is %s", got)
	}
	for topic, want := range map[string]string{"a:3": "a has no partition 3", "a:x": "TOPIC:0,1", "a:": "TOPIC:0,1", "a:0,-1": "TOPIC:0,1"} {
		if _, _, err := s.try("", "group", "reset-offsets", "g", "--topic", topic, "--to", "end"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", topic, err)
		}
	}
}

func TestResetOfAnActiveGroupNamesItsMembers(t *testing.T) {
	if testing.Short() {
		t.Skip("it waits for a group's first rebalance")
	}
	t.Parallel()
	s, _ := timedShell(t)
	member, err := kgo.NewClient(kgo.SeedBrokers(s.seeds), kgo.ConsumerGroup("g"), kgo.ConsumeTopics("a"))
	if err != nil {
		t.Fatal(err)
	}
	defer member.Close()
	member.PollFetches(t.Context())
	if _, _, err := s.try("", "group", "reset-offsets", "g", "--topic", "a", "--to", "end", "--execute"); err == nil || !strings.HasPrefix(err.Error(), "g has active members") {
		t.Errorf("the error is %v", err)
	}
}
