//go:build broken

package broker_test

import (
	"testing"

	"millrace/broker/protocol/errcode"
	"millrace/internal/disabledrules"
)

// TestRightsNoticesEveryMissingRule leaves out one rule at a time. The checks of TestRevokedRightsCount must notice it.
func TestRightsNoticesEveryMissingRule(t *testing.T) {
	for _, c := range []struct {
		name  string
		rule  *bool
		check func(*testing.T) int16
	}{
		{"remembered partitions are not checked", &disabledrules.TrustedSessions, fetchRemembered},
		{"a cache outlives a change of the rules", &disabledrules.LastingRights, fetchTwice},
	} {
		t.Run(c.name, func(t *testing.T) {
			disabledrules.Disable(t, c.rule)
			if c.check(t) == errcode.TopicAuthorizationFailed {
				t.Error("nothing is noticed")
			}
		})
	}
}
