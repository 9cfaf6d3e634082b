package main

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/tools/millrace/cli"
)

// timedShell has the topic a with the records 0, 1 and 2, written a second apart from first on.
func timedShell(t *testing.T) (s shell, first time.Time) {
	t.Helper()
	s, first = newRealShell(t), time.Now().Add(-time.Hour)
	s.run("topic", "create", "a", "-r", "1", "-p", "1")
	client, err := kgo.NewClient(kgo.SeedBrokers(s.seeds), kgo.DefaultProduceTopic("a"), kgo.ProducerLinger(0))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	for i := range 3 {
		r := &kgo.Record{Value: fmt.Append(nil, i), Timestamp: first.Add(time.Duration(i) * time.Second)}
		if err := client.ProduceSync(t.Context(), r).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	return s, first
}

func TestTimeIsNotTakenAsAnOffset(t *testing.T) {
	s, first := timedShell(t)
	second := first.Add(time.Second)
	for _, command := range []string{"consume a -e --from", "group reset-offsets g --topic a --execute --to", "topic trim a --before"} {
		for _, slip := range []any{second.Unix(), second.UnixMilli(), second.UnixMicro(), second.UnixNano(), fmt.Sprint("@", second.Unix())} {
			_, _, err := s.try("", strings.Fields(fmt.Sprintln(command, slip))...)
			if !cli.IsUsage(err) || !strings.Contains(err.Error(), fmt.Sprint("@", second.Unix())) {
				t.Errorf("%s %v: %v", command, slip, err)
			}
		}
	}
	at := fmt.Sprint("@", second.UnixMilli())
	if got := s.run("consume", "a", "-e", "--from", at); got != "1\n2\n" {
		t.Errorf("consume printed %q", got)
	}
	if got := s.run("group", "reset-offsets", "g", "--topic", "a", "--to", at); !strings.HasSuffix(strings.Join(strings.Fields(got), " "), "a 0 - 1") {
		t.Errorf("reset-offsets printed %q", got)
	}
	if _, _, err := s.try("", "topic", "trim", "a", "--before", "2999-01-01"); !cli.IsUsage(err) {
		t.Errorf("trim before a time in the future: %v", err)
	}
	s.run("topic", "trim", "a", "--before", at)
	if got := s.run("consume", "a", "-e", "--from", "start"); got != "1\n2\n" {
		t.Errorf("after trim the topic has %q", got)
	}
}

func TestOffsetOutsideThePartitionIsNoted(t *testing.T) {
	s, _ := timedShell(t)
	s.run("group", "reset-offsets", "g", "--topic", "a", "--to", "2", "--execute")
	s.run("topic", "trim", "a", "--before", "1")
	for args, want := range map[string]string{
		"consume a -e --from 4":                           "note: --from 4 is beyond the end of a:0 (offset 3)",
		"consume a -e --from 9999999999999":               "beyond the end",
		"consume a -e --from 0":                           "note: --from 0 is before the start of a:0 (offset 1)",
		"consume a -e --from 2999-01-01":                  "in the future",
		"consume a -e --from 3":                           "",
		"consume a -e --from -100":                        "",
		"group reset-offsets g --to 2147483647":           "beyond the end",
		"group reset-offsets g --to +9223372036854775807": "beyond the end",
	} {
		if _, said, err := s.try("", strings.Fields(args)...); err != nil || !strings.Contains(said, want) || want == "" && said != "" {
			t.Errorf("%s: %v, said %q, want %q", args, err, said, want)
		}
	}
	if _, _, err := s.try("", "topic", "trim", "a", "--before", "4"); err == nil || !strings.Contains(err.Error(), "4 is beyond the end") {
		t.Errorf("trim: %v", err)
	}
}
