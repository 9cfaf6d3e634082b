package cluster

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"millrace/broker/cluster/membership"
)

func TestEndWaitsSaysWhatIsLostAndWhatStillWaits(t *testing.T) {
	one := []membership.EndedWait{{Topic: "clicks", Leader: 2, End: 184, Without: []int32{3}}}
	for _, c := range []struct {
		result membership.EndedWaits
		dryRun bool
		want   string
	}{
		{membership.EndedWaits{}, false, "no partition waits"},
		{membership.EndedWaits{Ended: one}, true, "nothing was changed"},
		{membership.EndedWaits{Ended: one}, false, "have lost any acknowledged records"},
		{membership.EndedWaits{Ended: one, Undecided: 2}, false, "clicks"},
		{membership.EndedWaits{Undecided: 2}, false, ""},
	} {
		var said strings.Builder
		cmd := new(cobra.Command)
		cmd.SetOut(&said)
		cmd.SetErr(&said)
		err := reportEndedWaits(cmd, c.result, c.dryRun, false)
		if (err != nil) != (c.result.Undecided > 0) || !strings.Contains(said.String(), c.want) || c.want == "" && said.Len() > 0 {
			t.Errorf("%+v: %q, %v", c.result, &said, err)
		}
	}
}
