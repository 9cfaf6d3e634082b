package heal

import (
	"testing"

	"millrace/internal/testkit/testcalls"
)

func TestCallsOfReleases(t *testing.T) {
	testcalls.Method(t, method)
}
