package heal

import (
	"testing"

	"millrace/tools/testkit/testcalls"
)

func TestCallsOfReleases(t *testing.T) {
	testcalls.Named(t, method, "request", encode, decode[Request])
	testcalls.Named(t, method, "response", encode, decode[Response])
}
