package balance

import (
	"testing"

	"millrace/internal/testkit/testcalls"
)

func TestCallsOfReleases(t *testing.T) {
	testcalls.Method(t, reportMethod)
	testcalls.Method(t, placeMethod)
	testcalls.Method(t, controllerMethod)
}
