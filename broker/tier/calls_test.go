package tier

import (
	"testing"

	"millrace/tools/testkit/testcalls"
)

func TestCallsOfReleases(t *testing.T) {
	testcalls.JSON(t, methodStatus, "request", nodeReport{})
	testcalls.JSON(t, methodStatus, "response", nodeReport{})
}
