package connect

import (
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

func TestFinalizeIsAdvisedOnlyWhereItHelps(t *testing.T) {
	tooOld := errors.New("broker is too old")
	for _, c := range []struct {
		err            error
		level, highest int16
		advised        bool
	}{
		{tooOld, 3, 8, true},
		{tooOld, 3, 3, false},
		{kerr.UnsupportedVersion, 3, 8, true},
		{kerr.SecurityDisabled, 3, 8, true},
		{kerr.SecurityDisabled, 5, 8, false},
		{kerr.InvalidRequest, 3, 8, false},
	} {
		got := AdviseFinalize(t.Context(), oneAnswer{versionsAt(c.level, c.highest)}, c.err)
		if strings.Contains(got.Error(), "cluster finalize") != c.advised {
			t.Errorf("%v at level %d of %d: %v", c.err, c.level, c.highest, got)
		}
	}
}
