package overview

import (
	"testing"

	"millrace/tools/testkit/testcalls"
)

func TestCallsOfReleases(t *testing.T) {
	var c Collector
	checkCall(t, methodCounters, c.askCounters)
	checkCall(t, methodOffsets, c.askOffsets)
	checkCall(t, methodTimestamps, c.askTimestamps)
	checkCall(t, methodGroups, c.askGroups)
	checkCall(t, methodGroup, c.askGroup)
	checkCall(t, methodProducers, c.askProducers)
}

func checkCall[Q, A any](t *testing.T, number uint16, _ method[Q, A]) {
	t.Helper()
	testcalls.Named(t, number, "request", encode, decode[Q])
	testcalls.Named(t, number, "response", encode, decode[A])
}
