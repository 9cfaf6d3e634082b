package records

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/command/selection"
)

func TestErrorsOfAPollNameAPartitionOnlyIfTheyHaveOne(t *testing.T) {
	fetches := append(kgo.NewErrFetch(errors.New("cannot join")), kgo.Fetch{Topics: []kgo.FetchTopic{
		{Topic: "t", Partitions: []kgo.FetchPartition{{Partition: 2, Err: errors.New("cannot read")}, {Partition: 3, Err: context.Canceled}}},
	}})
	if err := fetchErrors(fetches, func(_ selection.Place, err error) error { return err }); err == nil || err.Error() != "cannot join\nt:2: cannot read" {
		t.Errorf("got %v", err)
	}
}

func TestPartitionEndsWhenItsLastOffsetIsGone(t *testing.T) {
	fetches := kgo.Fetches{{Topics: []kgo.FetchTopic{{Topic: "t", Partitions: []kgo.FetchPartition{{Records: []*kgo.Record{
		{Topic: "t", Offset: 1}, {Topic: "t", Offset: 7},
	}}}}}}}
	ends := map[selection.Place]int64{{Topic: "t", Partition: 0}: 5}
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
	if _, err := parseFormat("%v %z", nil, &notices); !cli.IsUsage(err) || !strings.Contains(err.Error(), "no %z") {
		t.Errorf("an unknown letter: %v", err)
	}
	if _, err := parseFormat("%v{unpack[q]}", nil, &notices); err != nil || !strings.Contains(notices.String(), "printed as text") {
		t.Errorf("an unknown modifier: %v, %q", err, &notices)
	}
	if _, err := parseFormat("jsno", nil, &notices); err != nil || !strings.Contains(notices.String(), "is not json") {
		t.Errorf("a format without fields: %v, %q", err, &notices)
	}
}
