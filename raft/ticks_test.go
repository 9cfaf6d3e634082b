package raft

import "testing"

func TestLongerTicksKeepTheHeartbeatAndTheElectionTimeout(t *testing.T) {
	for _, c := range []struct{ millis, ticks, tick, heartbeat uint64 }{
		{clusterTickMillis, clusterElectionTicks, 60, 60}, {5, 20, 5, 15}, {10, 15, 10, 30}, {10, 5, 10, 10},
	} {
		tick, election, heartbeat := libraryTicks(c.millis, c.ticks)
		if tick != c.tick || tick*heartbeat != c.heartbeat || tick*election != c.millis*c.ticks {
			t.Errorf("%+v: a tick of %d ms, a heartbeat after %d, an election after %d", c, tick, heartbeat, election)
		}
	}
}
