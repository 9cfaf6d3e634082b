package overview

import (
	"testing"

	"millrace/internal/testkit/testcalls"
)

func TestCallsOfReleases(t *testing.T) {
	testcalls.Method(t, countersMethod)
	testcalls.Method(t, offsetsMethod)
	testcalls.Method(t, timestampsMethod)
	testcalls.Method(t, groupsMethod)
	testcalls.Method(t, groupMethod)
	testcalls.Method(t, producersMethod)
	testcalls.Method(t, clientsMethod)
	testcalls.Method(t, transactionsMethod)
}
