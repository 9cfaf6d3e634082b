package main

import (
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"millrace/internal/testkit/must"
	"millrace/tools/test/chaos/cluster"
	"millrace/tools/test/chaos/history"
	"millrace/tools/test/chaos/load"
)

func TestOnlyTheReturnOfALeaderIsNoMove(t *testing.T) {
	led := func(leader, epoch int32) kadm.TopicDetails {
		return kadm.TopicDetails{"t": {Topic: "t", Partitions: kadm.PartitionDetails{0: {Topic: "t", Leader: leader, LeaderEpoch: epoch, Replicas: []int32{1, 2, 3}}}}}
	}
	for name, c := range map[string]struct {
		before, after   kadm.TopicDetails
		moved, returned int
	}{
		"no election":         {led(2, 5), led(2, 5), 0, 0},
		"a return":            {led(2, 5), led(1, 6), 0, 1},
		"a move":              {led(1, 5), led(2, 6), 1, 0},
		"a move and a return": {led(1, 5), led(1, 7), 1, 0},
		"a further move":      {led(2, 5), led(3, 6), 1, 0},
	} {
		if moved, returned := leaderChanges(c.before, c.after); len(moved) != c.moved || returned != c.returned {
			t.Errorf("%s: moved %q, %d returned", name, moved, returned)
		}
	}
}

func TestALostRackMustLeaveALeader(t *testing.T) {
	lost := func(node int32) bool { return cluster.RackOf(int(node), 5) == cluster.SmallRack }
	led := func(leader int32) kadm.TopicDetails {
		return kadm.TopicDetails{"t": {Topic: "t", Partitions: kadm.PartitionDetails{
			0: {Topic: "t", Leader: leader, Replicas: []int32{4, 3, 5}},
			1: {Topic: "t", Partition: 1, Leader: 1, Replicas: []int32{1, 2, 4}},
		}}}
	}
	if last := lastReplicas(led(4), lost); !slices.Equal(last, []int32{3}) {
		t.Errorf("the last replicas are on %v", last)
	}
	for leader, well := range map[int32]bool{3: true, 4: false, -1: false} {
		if err := unled(led(leader), lost); (err == nil) != well {
			t.Errorf("with leader %d: %v", leader, err)
		}
	}
}

func TestABurstMayOnlyBeDelayed(t *testing.T) {
	for name, c := range map[string]struct {
		burst  load.Burst
		stored int64
		whole  time.Duration
		harm   int
	}{
		"a delay":       {load.Burst{Sent: 9, Acked: 9}, 9, wholeWithin, 0},
		"a duplicate":   {load.Burst{Sent: 9, Acked: 9}, 10, 0, 1},
		"no answer":     {load.Burst{Sent: 9, Acked: 8}, 9, 0, 1},
		"a timeout":     {load.Burst{Sent: 9, Acked: 9, Repeated: 1}, 9, 0, 1},
		"a lasting lag": {load.Burst{Sent: 9, Acked: 9}, 9, wholeWithin + time.Second, 1},
	} {
		if harm := burstHarm(c.burst, c.stored, c.whole); len(harm) != c.harm {
			t.Errorf("%s: %q", name, harm)
		}
	}
}

func TestHarmWithAnotherCauseIsSkipped(t *testing.T) {
	harm := []string{"harm"}
	for name, c := range map[string]struct {
		burst   bool
		late    time.Duration
		excuse  string
		harm    []string
		skipped int
		rule    history.Rule
	}{
		"no harm in starvation": {false, time.Minute, "", nil, 0, ""},
		"a move":                {false, 0, "", harm, 0, history.UselessMove},
		"a move in starvation":  {false, 700 * time.Millisecond, "", harm, 1, ""},
		"a move with an excuse": {false, 0, "an earlier fault", harm, 1, ""},
		"a storm with a hiccup": {true, 700 * time.Millisecond, "", harm, 0, history.RetryStorm},
		"a storm in starvation": {true, 2 * time.Second, "", harm, 1, ""},
	} {
		recorder, err := history.NewRecorder("")
		must.OK(t, err)
		w := newWitness(&test{o: options{log: slog.New(slog.DiscardHandler)}, recorder: recorder})
		got := &w.stalls
		if c.burst {
			got = &w.bursts
		}
		w.judge(got, c.late, c.excuse, c.harm)
		violations, _, err := recorder.Abandon()
		must.OK(t, err)
		var rule history.Rule
		for _, v := range violations {
			rule += v.Rule
		}
		if got.skipped != c.skipped || got.judged != 1-c.skipped || rule != c.rule {
			t.Errorf("%s: %+v, violations %v", name, got, violations)
		}
	}
}
