package membership

import (
	"testing"

	"millrace/internal/testkit/testcalls"
	"millrace/raft"
	"millrace/raft/controller"
)

func TestCallsOfReleases(t *testing.T) {
	testcalls.Method(t, healthMethod)
	testcalls.Method(t, openMethod)
	testcalls.Method(t, protocolsMethod)
	testcalls.Method(t, logSizesMethod)
	testcalls.Method(t, compareMethod)
	testcalls.Method(t, endWaitsMethod)
	testcalls.Method(t, handOverMethod)
	testcalls.Method(t, paceMethod)
	testcalls.Method(t, stepBackMethod)

	places := []LogPlace{{Topic: raft.UUID{1, 15: 2}, Partition: 300}, {Topic: raft.UUID{3, 15: 4}, Partition: 5}}
	for _, method := range []uint16{logEndsMethod.Number, logSizesMethod.Number} {
		testcalls.Binary(t, method, "request", places, func(p []LogPlace) []byte { return appendLogPlaces(nil, p) }, decodeLogPlaces)
	}

	type ends = map[LogPlace]controller.LogEnd // the first log is missing
	testcalls.Binary(t, logEndsMethod.Number, "response", ends{places[1]: {Epoch: 700, End: 1 << 40}},
		func(e ends) []byte {
			return appendLogEnd(appendLogEnd(nil, -1, -1), e[places[1]].Epoch, e[places[1]].End)
		},
		func(body []byte) (ends, error) { return decodeLogEnds(body, places) })
}
