package mirror

import (
	"strings"
	"testing"

	"millrace/broker/protocol/mirrorapi"
)

func TestMirrorStatusNamesWhatSelectsNoTopic(t *testing.T) {
	notices := idlePatterns(&mirrorapi.Status{
		Patterns: []string{"ordrs", "pay*", "secret", "!test*"}, Topics: []mirrorapi.TopicStatus{{Name: "payments"}},
		Report: mirrorapi.Report{Problems: []mirrorapi.Problem{{Topic: "secret"}}},
	})
	if len(notices) != 1 || notices[0].Text != "The mirror copies no topic ordrs." {
		t.Errorf("the notices are %+v", notices)
	}
}

func TestMirrorStatusShowsNamesAsText(t *testing.T) {
	const name = "a\x1b[2J\nb"
	var out strings.Builder
	err := writeMirrors(&out, []mirrorapi.Status{{Report: mirrorapi.Report{Groups: []mirrorapi.Group{{Name: name, State: "moved"}}, Problems: []mirrorapi.Problem{{Text: name, Next: name}}}}}, false)
	if err != nil || strings.Count(out.String(), `a\x1b[2J\nb`) != 3 {
		t.Errorf("%q, %v", out.String(), err)
	}
}
