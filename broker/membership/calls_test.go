package membership

import (
	"testing"

	"millrace/raft"
	"millrace/raft/controller"
	"millrace/tools/testkit/testcalls"
)

func TestCallsOfReleases(t *testing.T) {
	testcalls.JSON(t, MethodHealth, "response", health{})
	testcalls.JSON(t, MethodOpen, "response", NodeStatus{}.Open)
	testcalls.JSON(t, MethodProtocols, "response", Options{}.Protocols)

	places := []LogPlace{{Topic: raft.UUID{1, 15: 2}, Partition: 300}, {Topic: raft.UUID{3, 15: 4}, Partition: 5}}
	for _, method := range []uint16{MethodLogEnds, MethodLogSizes} {
		testcalls.Binary(t, method, "request", places, func(p []LogPlace) []byte { return appendLogPlaces(nil, p) }, decodeLogPlaces)
	}
	starting := Options{Applied: func() uint64 { return 0 }}
	testcalls.JSON(t, MethodLogSizes, "response", starting.logSizes(places))

	type ends = map[LogPlace]controller.LogEnd // the first log is missing
	testcalls.Binary(t, MethodLogEnds, "response", ends{places[1]: {Epoch: 700, End: 1 << 40}},
		func(e ends) []byte {
			return appendLogEnd(appendLogEnd(nil, -1, -1), e[places[1]].Epoch, e[places[1]].End)
		},
		func(body []byte) (ends, error) { return decodeLogEnds(body, places) })
}
