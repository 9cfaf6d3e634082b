package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestErrorsOfAPollNameAPartitionOnlyIfTheyHaveOne(t *testing.T) {
	fetches := append(kgo.NewErrFetch(errors.New("cannot join")), kgo.Fetch{Topics: []kgo.FetchTopic{
		{Topic: "t", Partitions: []kgo.FetchPartition{{Partition: 2, Err: errors.New("cannot read")}, {Partition: 3, Err: context.Canceled}}},
	}})
	if err := fetchErrors(fetches, func(_ place, err error) error { return err }); err == nil || err.Error() != "cannot join\nt:2: cannot read" {
		t.Errorf("got %v", err)
	}
}

func TestConsumeUntil(t *testing.T) {
	if testing.Short() {
		t.Skip("it waits for a group's first rebalance")
	}
	t.Parallel()
	s, first := timedShell(t)
	second := fmt.Sprint("@", first.Add(time.Second).UnixMilli())
	for _, c := range []struct{ args, want string }{
		{"--until 2", "01"},
		{"--until 0", ""},
		{"--until 99", "012"},
		{"--until end", "012"},
		{"--until -1", "01"},
		{"--from 1 --until +1", "1"},
		{"--until " + second, "0"},
		{"--from " + second + " --until 1m", "12"},
		{"--until 2999-01-01", "012"},
		{"--group g --until 1", "0"},
		{"--group g --until end", "12"}, // the group has not committed what it did not print
	} {
		if got := s.run(strings.Fields("consume a -f %v " + c.args)...); got != c.want {
			t.Errorf("%s printed %q, want %q", c.args, got, c.want)
		}
	}
	for _, args := range []string{"--from 1h --until 2h", "--until " + second[1:], "--until 1 --share q", "--until="} {
		if _, _, err := s.try("", strings.Fields("consume a "+args)...); !isUsage(err) {
			t.Errorf("%s: %v", args, err)
		}
	}
}

func TestPartitionEndsWhenItsLastOffsetIsGone(t *testing.T) {
	fetches := kgo.Fetches{{Topics: []kgo.FetchTopic{{Topic: "t", Partitions: []kgo.FetchPartition{{Records: []*kgo.Record{
		{Topic: "t", Offset: 1}, {Topic: "t", Offset: 7},
	}}}}}}}
	ends := map[place]int64{{"t", 0}: 5}
	if records, _ := (&consumer{exitAtEnd: true}).pick(fetches, 10, ends); len(records) != 1 || len(ends) != 0 {
		t.Errorf("%d records, and the open partitions are %v", len(records), ends)
	}
}

func TestFormats(t *testing.T) {
	r := &kgo.Record{Topic: "t", Value: []byte("välue"), Timestamp: time.UnixMilli(1798290000007)}
	for format, want := range map[string]string{
		`%k %s\n`: " välue\n", "%K %S": "-1 6", "%d %T": "2026-12-26T13:00:00.007Z 1798290000007", `100% ä%%s\x %`: `100% ä%s\x %`,
		"%v{hex} %s{base64}%k{hex}.": "76c3a46c7565 dsOkbHVl.", `{"%t":%o}{%p}`: `{"t":0}{0}`,
	} {
		var out, notices strings.Builder
		write, err := parseFormat(format, nil, &notices)
		if err != nil || write(&out, r) != nil || out.String() != want || notices.Len() > 0 {
			t.Errorf("%s: %q, %v, %q; want %q", format, &out, err, &notices, want)
		}
	}
	var notices strings.Builder
	if _, err := parseFormat("%v %z", nil, &notices); !isUsage(err) || !strings.Contains(err.Error(), "no %z") {
		t.Errorf("an unknown letter: %v", err)
	}
	if _, err := parseFormat("%v{unpack[q]}", nil, &notices); err != nil || !strings.Contains(notices.String(), "printed as text") {
		t.Errorf("an unknown modifier: %v, %q", err, &notices)
	}
	if _, err := parseFormat("jsno", nil, &notices); err != nil || !strings.Contains(notices.String(), "is not json") {
		t.Errorf("a format without fields: %v, %q", err, &notices)
	}
}
