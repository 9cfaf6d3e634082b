package compat

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

var (
	// lostCoordinator matches the errors that franz-go passes to the application when a coordinator dies. Its test ends a case at
	// the first of them, with Apache Kafka as well.
	lostCoordinator = regexp.MustCompile(`unable to join group session|unable to dial|EOF|broker closed the connection`)
	// wrongRecords matches what franz-go's test says of a record that is repeated, missing, misplaced or changed.
	wrongRecords = regexp.MustCompile(`saw double offset|consumed too much|!= exp|body not what was expected`)
)

// franz-go's own test of transactions copies its records through three groups whose members come and go, in six cases. No case may
// find a wrong record. The test runs again until a case of each group protocol has come to its end, where it counts all records.
func TestFranzGoOwnTransactionsThroughKills(t *testing.T) {
	need(t, "go")
	const runsMax = 8
	var classic, consumer bool
	for run := 1; !t.Failed() && (!classic || !consumer); run++ {
		if run > runsMax {
			t.Fatalf("after %d runs a case has passed with the classic protocol: %v, with KIP-848: %v", runsMax, classic, consumer)
		}
		t.Run(fmt.Sprint(run), func(t *testing.T) {
			for _, name := range passedCases(t, franzTransactionsThroughKills(t)) {
				newer := strings.Contains(name, "/848")
				classic, consumer = classic || !newer, consumer || newer
			}
		})
	}
}

// franzTransactionsThroughKills kills one node after the other, killsMax times at most, once the test has written its input.
// It returns the output of go test -json.
func franzTransactionsThroughKills(t *testing.T) *bytes.Buffer {
	r := newKillRun(t)
	var out, complaints bytes.Buffer
	cmd := exec.CommandContext(t.Context(), "go", "test", "-json", "-count=1", "-timeout", "5m", "-run", "^TestTxnEtl$", "github.com/twmb/franz-go/pkg/kgo")
	cmd.Env = append(os.Environ(), "KGO_SEEDS="+r.seeds, "KGO_TEST_RF=3", "KGO_TEST_RECORDS="+franzRecords, "KGO_LOG_LEVEL=none")
	cmd.Stdout, cmd.WaitDelay = &out, 5*time.Second
	cmd.Stderr = &complaints
	running, ended := context.WithCancelCause(t.Context())
	go func() { ended(cmd.Run()) }()
	for running.Err() == nil && !hasFranzInput(running, r.admin) {
		pause(running, 100*time.Millisecond)
	}
	kills := 0
	for ; running.Err() == nil && kills < killsMax; kills++ {
		n := r.nodes[kills%len(r.nodes)]
		n.kill()
		n.start()
		inSync(t, n)
		pause(running, killInterval)
	}
	lastKill := time.Now()
	<-running.Done()
	t.Logf("%d kills; go test ended %v after them", kills, time.Since(lastKill).Round(time.Second))
	if kills == 0 {
		t.Errorf("go test ended before the input was written: %v\n%s%s", context.Cause(running), complaints.Bytes(), tail(out.Bytes(), 8<<10))
	}
	return &out
}

const (
	// killInterval is the time in which all nodes serve between two kills.
	killInterval = 3 * time.Second
	// killsMax ends the kills. A new coordinator begins all sessions anew, so a member that has gone without leaving its
	// group expires only when one coordinator lasts for a whole session.
	killsMax = 9
)

func pause(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

// hasFranzInput reports whether a topic has all records of the test, committed. The test waits for ever if the producer of its
// input gives up.
func hasFranzInput(ctx context.Context, admin *kadm.Client) bool {
	records, _ := strconv.ParseInt(franzRecords, 10, 64) // a constant
	ends, _ := admin.ListCommittedOffsets(ctx)           // the caller asks again
	for _, partitions := range ends {
		var sum int64
		for _, end := range partitions {
			sum += end.Offset
		}
		if sum > records {
			return true
		}
	}
	return false
}

// passedCases returns the cases that have passed. It fails the test if another one has not ended with lostCoordinator.
func passedCases(t *testing.T, events *bytes.Buffer) (passed []string) {
	t.Helper()
	output := map[string][]byte{}
	for d := json.NewDecoder(events); d.More(); {
		var e struct{ Action, Test, Output string }
		if err := d.Decode(&e); err != nil {
			t.Fatal(err)
		}
		output[e.Test] = append(output[e.Test], e.Output...)
		if wrongRecords.MatchString(e.Output) || strings.HasPrefix(e.Output, "panic: ") {
			t.Errorf("%s: %s", e.Test, e.Output)
		}
		switch {
		case !strings.Contains(e.Test, "/"):
		case e.Action == "pass":
			passed = append(passed, e.Test)
		case e.Action == "fail" && !lostCoordinator.Match(output[e.Test]):
			t.Errorf("%s failed:\n%s", e.Test, tail(output[e.Test], 4<<10))
		}
	}
	t.Logf("passed: %v", passed)
	return passed
}
