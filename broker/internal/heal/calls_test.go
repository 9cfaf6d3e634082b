package heal

import (
	"testing"

	"millrace/tools/testcalls"
)

func TestCallsOfReleases(t *testing.T) {
	testcalls.Named(t, method, "request", encode, decode[Request])
	testcalls.Named(t, method, "response", encode, decode[Response])
}
