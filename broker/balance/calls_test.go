package balance

import (
	"testing"

	"millrace/tools/testkit/testcalls"
)

func TestCallsOfReleases(t *testing.T) {
	testcalls.Method(t, reportMethod)
	testcalls.Method(t, placeMethod)
	testcalls.Method(t, controllerMethod)
}
