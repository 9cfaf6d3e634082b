package main

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// queue creates the topic jobs with the records 1 to n, and has the share group q read it from the start.
func queue(s shell, n int) (records []string) {
	s.t.Helper()
	s.run("topic", "create", "jobs", "-r", "1", "-p", "1")
	s.run("config", "set", "group:q", "share.auto.offset.reset=earliest")
	for i := range n {
		records = append(records, strconv.Itoa(i+1))
	}
	s.run(append([]string{"produce", "jobs"}, records...)...)
	return records
}

// A released record has used up a delivery, and the broker archives it after five.
func TestShareConsumerAcquiresOnlyWhatItPrints(t *testing.T) {
	t.Parallel()
	s := newRealShell(t)
	records := queue(s, 2*shareFetchMax)
	for _, n := range append(slices.Repeat([]int{1}, 7), shareFetchMax+1, 1) {
		got := strings.Fields(s.run("consume", "jobs", "--share", "q", "--max", strconv.Itoa(n)))
		if !slices.Equal(got, records[:n]) {
			t.Fatalf("--max %d printed %v, want %v", n, got, records[:n])
		}
		records = records[n:]
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(s.seeds), kgo.ShareGroup("q"), kgo.ConsumeTopics("jobs"), kgo.FetchMaxWait(100*time.Millisecond))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	next := client.PollRecords(t.Context(), 1).Records()
	if len(next) != 1 || string(next[0].Value) != records[0] || next[0].DeliveryCount() != 1 {
		t.Errorf("the next record is %+v, want the first delivery of %s", next, records[0])
	}
}

func TestShareAcknowledgementsAcceptOnlyPrintedRecords(t *testing.T) {
	got := acquired{ranges: []acquiredRange{
		{first: 10, last: 12, records: []*kgo.Record{{Offset: 10}, {Offset: 12}}},
		{first: 20, last: 22, records: []*kgo.Record{{Offset: 20}, {Offset: 21}}, unreadable: true},
	}}
	const gap, accept, release = 0, 1, 2
	batches := got.acknowledgements(3)[0].Partitions[0].AcknowledgementBatches
	if len(batches) != 2 || !slices.Equal(batches[0].AcknowledgeTypes, []int8{accept, gap, accept}) ||
		!slices.Equal(batches[1].AcknowledgeTypes, []int8{accept, release, release}) {
		t.Errorf("got %+v", batches)
	}
}

// fullDisk is an output that takes nothing.
type fullDisk struct{}

func (fullDisk) Write([]byte) (int, error) { return 0, syscall.ENOSPC }

func TestGroupsKeepWhatTheOutputDidNotTake(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for real timers for seconds")
	}
	t.Parallel()
	s := newRealShell(t)
	queue(s, 3)
	s.run("group", "reset-offsets", "g", "--topic", "jobs", "--to", "start", "--execute")
	for _, group := range []string{"--share=q", "--group=g"} {
		root := newRootCommand()
		root.SetArgs([]string{"consume", "jobs", group, "-b", s.seeds})
		root.SetOut(fullDisk{})
		if err := root.ExecuteContext(t.Context()); !errors.Is(err, syscall.ENOSPC) {
			t.Fatalf("%s: %v", group, err)
		}
	}
	var rows []struct{ Lag int }
	decode(t, s.run("group", "describe", "q", "g", "--json"), &rows)
	if len(rows) != 2 || rows[0].Lag != 3 || rows[1].Lag != 3 {
		t.Errorf("the lag of q and g is %v, want 3 each", rows)
	}
}

func TestShareNamesAGroupOfAnotherType(t *testing.T) {
	t.Parallel()
	s := newRealShell(t)
	queue(s, 1)
	s.run("group", "reset-offsets", "g", "--topic", "jobs", "--to", "start", "--execute")
	if _, _, err := s.try("", "consume", "jobs", "--share", "g"); err == nil || !strings.Contains(err.Error(), "read a consumer group with --group") {
		t.Error(err)
	}
	s.run("consume", "jobs", "--share", "q", "--max", "1")
	if _, _, err := s.try("", "consume", "jobs", "--group", "q"); err == nil || !strings.Contains(err.Error(), "which --share reads") {
		t.Error(err)
	}
}
