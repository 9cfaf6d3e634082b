package group

import (
	"fmt"
	"testing"

	"millrace/broker/coordinator/group/record"
	"millrace/broker/protocol/errcode"
)

func TestSummaryOfAStreamsGroupHasTheTopicsThatItsTasksRead(t *testing.T) {
	w := newStreamsWorld(t)
	w.settle(w.runner("a", "p"))
	g := w.s.Summaries(nil)[0]
	g.Complete()
	equal(t, "group", fmt.Sprint(g.Type, " ", g.State, " ", g.Size, " ", len(g.Topics)), "streams Stable 1 2")
	equal(t, "partitions", fmt.Sprint(g.Members[0].Assigned["words"]), "[0 1 2 3]")
}

func TestSummaryOfAShareGroupCountsAcknowledgedRecords(t *testing.T) {
	const acknowledged = 2
	w := newShareWorld(t)
	w.shareBeat(errcode.None, "queue", "m", 0, "t")
	w.loadShare(errcode.None, 1)
	w.loadShare(errcode.None, 2)
	w.saveShare(errcode.None, 2, record.ShareState{LeaderEpoch: 1, Write: 1, Start: 7, Runs: []record.ShareRun{{First: 9, Last: 11, State: acknowledged, Deliveries: 1}}})
	g := w.s.Summary("queue")
	g.Complete()
	equal(t, "offsets", fmt.Sprint(g.Topics), "[{t [{2 7 3}]}]")
	equal(t, "member", fmt.Sprint(g.Size, " ", g.Members[0].ID, " ", len(g.Members[0].Assigned)), "1 m 1")
}

func TestSummaryIgnoresAMalformedAssignment(t *testing.T) {
	w := newWorld(t)
	w.stable("g", 2)
	w.s.group("g").members[0].assignment = []byte("\x00\x00\x7f\xff\xff\xff\x00\x01t")
	g := w.s.Summary("g")
	g.Complete()
	equal(t, "members and topics", fmt.Sprint(len(g.Members), len(g.Topics)), "2 0")
}
