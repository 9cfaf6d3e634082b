package raft

import "testing"

func TestELRVersionDecidesWhoMayLead(t *testing.T) {
	for _, c := range []struct {
		level   uint16
		version string
		leader  int32
	}{{MaxLevel, "1", 2}, {MaxLevel, "0", NoLeader}, {ELRVersionLevel - 1, "0", 2}} {
		w := newClusterOfLevel(t, c.level, 3)
		w.create("t", 1, []int32{1, 2})
		w.set(ConfigResource{ConfigTopic, "t"}, minISRKey, "2")
		w.fence(2) // which stays eligible
		w.set(ConfigResource{Type: ConfigBroker}, ELRVersionKey, c.version)
		w.fence(1)
		w.unfence(2)
		if p := w.p("t"); p.Leader != c.leader {
			t.Errorf("%+v: %+v", c, p)
		}
		if w.unfence(1); w.p("t").Leader == NoLeader {
			t.Errorf("%+v: the last member of the ISR is not elected: %+v", c, w.p("t"))
		}
	}
}
