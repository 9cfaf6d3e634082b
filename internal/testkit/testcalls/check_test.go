package testcalls

import (
	"testing"

	"millrace/internal/testkit/must"
	"millrace/raft/calls"
)

// quietTest discards the errors that a test expects.
type quietTest struct{ testing.TB }

func (quietTest) Errorf(string, ...any) {}

// arrives reports whether all fields of a nested Old arrive in a New.
func arrives[Old, New any](t *testing.T) bool {
	v := filled[map[string][]*Old](filler{})
	_, whole := decoded(quietTest{t}, record{body: must.Get(calls.Gob.Encode(v)), fields: fields(v)}, decoder[map[string][]*New](calls.Gob))
	return whole
}

func TestOnlyAddedFieldsPass(t *testing.T) {
	type old struct{ End, Open int64 }
	if !arrives[old, struct{ Added, Open, End int64 }](t) {
		t.Error("an added field fails")
	}
	for change, passes := range map[string]bool{
		"renamed":  arrives[old, struct{ End, Pending int64 }](t),
		"removed":  arrives[old, struct{ End int64 }](t),
		"narrower": arrives[old, struct{ End, Open int32 }](t),
	} {
		if passes {
			t.Errorf("a %s field passes", change)
		}
	}
}
