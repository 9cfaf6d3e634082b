package membership

import "testing"

func TestANodeThatHasLostItsSecuritySettingsDoesNotStart(t *testing.T) {
	type listeners = map[string]string
	open, secured := listeners{"PLAINTEXT": "PLAINTEXT"}, listeners{"CLIENT": "SASL_SSL"}
	both := listeners{"PLAINTEXT": "PLAINTEXT", "CLIENT": "SASL_SSL"}
	for _, c := range []struct {
		ours    listeners
		others  map[int32]listeners
		refused bool
	}{
		{open, map[int32]listeners{1: secured, 2: secured}, true},
		{open, map[int32]listeners{1: secured, 2: nil}, true}, // node 2 has not responded
		{open, map[int32]listeners{1: secured, 2: both}, false},
		{open, map[int32]listeners{1: open}, false},
		{open, nil, false},
		{both, map[int32]listeners{1: secured}, false},
		{secured, map[int32]listeners{1: open}, false},
	} {
		if err := checkNotOpenAlone(c.ours, c.others); (err != nil) != c.refused {
			t.Errorf("%v beside %v: %v", c.ours, c.others, err)
		}
	}
}
