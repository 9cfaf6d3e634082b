package balance

import (
	"testing"

	"millrace/tools/testkit/testcalls"
)

func TestCallsOfReleases(t *testing.T) {
	var b Balancer
	testcalls.Gob(t, methodReport, encode, b.report)
	testcalls.Gob(t, methodPlace, encode, b.place)
	testcalls.Gob(t, methodController, encode, b.asController)
}
