//go:build broken

package group

import (
	"testing"

	"millrace/internal/disabledrules"
)

// Each rule that is left out must be noticed by the random schedules of both types of groups.
func TestAGroupsLifeNoticesEveryMissingRule(t *testing.T) {
	for name, rule := range map[string]*bool{
		"offsets go with the group": &disabledrules.OffsetsGoWithTheGroup,
		"members before the epoch":  &disabledrules.MembersBeforeEpoch,
		"taken at once":             &disabledrules.TakenAtOnce,
		"exact epochs":              &disabledrules.ExactEpochs,
	} {
		for of, run := range map[string]func(uint64) string{"consumers": runSchedule, "streams": runStreamsSchedule} {
			t.Run(of+" "+name, func(t *testing.T) {
				disabledrules.Disable(t, rule)
				for seed := range uint64(3000) {
					if wrong := run(seed); wrong != "" {
						t.Log(wrong)
						return
					}
				}
				t.Error("not noticed")
			})
		}
	}
}
