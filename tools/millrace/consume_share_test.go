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

	"millrace/tools/millrace/command/records"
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
	queued := queue(s, 2*records.ShareFetchMax)
	for _, n := range append(slices.Repeat([]int{1}, 7), records.ShareFetchMax+1, 1) {
		got := strings.Fields(s.run("consume", "jobs", "--share", "q", "--max", strconv.Itoa(n)))
		if !slices.Equal(got, queued[:n]) {
			t.Fatalf("--max %d printed %v, want %v", n, got, queued[:n])
		}
		queued = queued[n:]
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(s.seeds), kgo.ShareGroup("q"), kgo.ConsumeTopics("jobs"), kgo.FetchMaxWait(100*time.Millisecond))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	next := client.PollRecords(t.Context(), 1).Records()
	if len(next) != 1 || string(next[0].Value) != queued[0] || next[0].DeliveryCount() != 1 {
		t.Errorf("the next record is %+v, want the first delivery of %s", next, queued[0])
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
