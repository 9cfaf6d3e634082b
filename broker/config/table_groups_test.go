package config

import (
	"strings"
	"testing"
)

func TestSessionsOfAGroupOutlastItsHeartbeatInterval(t *testing.T) {
	for _, kind := range []string{"consumer", "share", "streams"} {
		b, err := New(map[string]string{"group." + kind + ".max.heartbeat.interval.ms": "55000"})
		if err != nil {
			t.Fatal(err)
		}
		session, heartbeat := kind+".session.timeout.ms", kind+".heartbeat.interval.ms"
		refused := func(own map[string]string, op Alteration) {
			t.Helper()
			if _, err := b.AlterGroup(own, []Alteration{op}); err == nil || !strings.Contains(err.Error(), session+" must be greater than "+heartbeat) {
				t.Errorf("%v after %v: %v", op, own, err)
			}
		}
		refused(nil, Alteration{heartbeat, OpSet, str("45000")})
		c, err := b.AlterGroup(nil, []Alteration{{heartbeat, OpSet, str("50000")}, {session, OpSet, str("50001")}})
		if err != nil {
			t.Fatal(err)
		}
		refused(c.Values, Alteration{session, OpSet, str("50000")})
		refused(c.Values, Alteration{session, OpDelete, nil})
	}
}
