package clustertest

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"millrace/engine/format"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kerr"
)

// TestUncleanElectionEndsTheWaitOfALogInDoubt: node 2 is eligible and stays down. Node 1 has a longer log than the elected node 3.
func TestUncleanElectionEndsTheWaitOfALogInDoubt(t *testing.T) {
	t.Parallel()
	t.Run("asked at the leader", func(t *testing.T) { endWait(t, 3, time.Millisecond) })
	t.Run("asked at another node before the patience ends", func(t *testing.T) { endWait(t, 1, time.Hour) })
}

func endWait(t *testing.T, asked int32, patience time.Duration) {
	t.Parallel()
	f := shortened(t, all)
	for _, id := range []int32{1, 3} { // a damaged list of the logs with unflushed records puts all logs in doubt
		crashed(t, f.Nodes[id])
		must.OK(t, os.WriteFile(filepath.Join(f.Nodes[id].Dir, format.UnflushedName), []byte("damaged"), 0o600))
	}
	f.Start(patient(patience), 1, 3)
	if line := awaitProblem(f, 1, "millrace topic elect-leader t --unclean --partitions 0"); !strings.Contains(line, "t:0 [2]") {
		t.Error(line)
	}
	s := must.Get(f.Broker(1).Operator().Status(t.Context()))
	if p := s.Partitions; p.Offline != 1 || p.Waiting != 1 || s.Nodes[2].Leads != 0 {
		t.Errorf("node 3 leads %d of %+v", s.Nodes[2].Leads, p)
	}
	// Node 2 may be started only when the others are ready, and clients may reach only ready nodes.
	eventually.True(t, "both nodes to be ready", func() bool { return f.Broker(1).Ready() && f.Broker(3).Ready() })

	f.ElectUncleanly(asked, "t")
	awaitRecords(f, 1, 3)
	eventually.True(t, "a leader in the status", func() bool { return must.Get(f.Broker(1).Operator().Status(t.Context())).Partitions.Offline == 0 })
	again := testcluster.Ask(t, f.Client(1), testcluster.ElectRequest(testcluster.ElectUnclean, "t"))
	testcluster.WantCode(t, "a second election", again.Topics[0].Partitions[0].ErrorCode, kerr.ElectionNotNeeded)
}

// TestUncleanElectionLeavesAFlushedLogWaiting: that wait ends by itself, and loses nothing if the witness returns in time.
func TestUncleanElectionLeavesAFlushedLogWaiting(t *testing.T) {
	t.Parallel()
	f := shortened(t, kept)
	crashed(t, f.Nodes[3])
	f.Start(patient(time.Hour), 1, 3)
	awaitProblem(f, 1, "until node 3 has compared")
	r := testcluster.Ask(t, f.Client(3), testcluster.ElectRequest(testcluster.ElectUnclean, "t"))
	testcluster.WantCode(t, "the election", r.Topics[0].Partitions[0].ErrorCode, kerr.ElectionNotNeeded)
	f.Start(nil, 2)
	awaitRecords(f, 1, 2, 3)
	wantCleanElections(f)
}
