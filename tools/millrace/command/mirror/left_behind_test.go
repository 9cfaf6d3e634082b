package mirror

import (
	"strings"
	"testing"

	"millrace/broker/protocol/mirrorapi"
	"millrace/internal/testkit/must"
)

func TestPromoteNeverCallsAnIncompleteSwitchLossless(t *testing.T) {
	left := []mirrorapi.Problem{{Text: "--since leaves out the records of t-0 below offset 9.", LeftBehind: true}}
	for _, p := range []mirrorapi.Promoted{{}, {Already: true}, {Forced: true, Losses: []mirrorapi.Loss{{Topic: "t"}}}} {
		for _, dryRun := range []bool{false, true} {
			var out strings.Builder
			p.Topics, p.LeftBehind = []string{"t"}, left
			must.OK(t, writePromoted(&out, &p, dryRun))
			if hasTexts(t, out.String(), "Left behind: ! "+left[0].Text); strings.Contains(out.String(), "No record was lost") {
				t.Error(out.String())
			}
		}
	}
}

func TestMirrorCheckFailsForAStoppedMirror(t *testing.T) {
	if notice := (mirrorapi.Report{Problems: []mirrorapi.Problem{{Notice: true}}}); needsDecision(mirrorapi.Status{Report: notice}) || !needsDecision(mirrorapi.Status{Stopped: true}) {
		t.Error("--check must pass with notices only, and fail for a mirror that is stopped")
	}
}
