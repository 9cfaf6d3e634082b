package cli

import (
	"errors"
	"testing"
	"time"
)

func TestAgesAndDaysTakeUnits(t *testing.T) {
	var a Age
	var d Days
	if err := errors.Join(a.Set("-1d"), d.Set("2w")); err != nil || time.Duration(a) != -24*time.Hour || d != 14 {
		t.Errorf("%v, %v, %v", &a, d, err)
	}
	if a.Set("20") == nil || d.Set("36h") == nil {
		t.Error("an age without a unit, or a part of a day, is accepted")
	}
}
