package replication

import (
	"testing"
	"time"

	"millrace/engine"
	"millrace/raft/transport"
	"millrace/tools/must"
)

func TestMessagesAreProcessedWithoutAllocations(t *testing.T) {
	n, now := NewNode(NodeOptions{}), time.Unix(1, 0)
	s, r := newSender(n, 1, KindTail), n.Accept(1, KindTail)
	s.Connected(now)
	ack, mark := appendMessage(nil, &message{kind: msgAck, stream: 1}), appendMessage(nil, &message{kind: msgMark, stream: 1})
	runs := appendRunHeader([]byte{1}, &runHeader{stream: 1, end: 1})
	if got := testing.AllocsPerRun(100, func() {
		must.OK(t, s.OnFrame(now, frameToLeader, ack, nil))
		must.OK(t, r.OnFrame(now, frameToFollower, mark, nil))
		must.OK(t, r.OnFrame(now, frameRuns, runs, nil))
	}); got != 0 {
		t.Errorf("%v allocations for three frames", got)
	}
}

func TestFramesAreWrittenWithoutAllocations(t *testing.T) {
	nodes := wire(t, 2, 0, smallEngine(), engine.LogConfig{})
	conn, err := nodes[0].r.dial(t.Context(), 1, KindTail)
	must.OK(t, err)
	f := &Frame{Type: frameRuns, Bulk: true, Pieces: []transport.Piece{{Mem: make([]byte, 100), Len: 100}}}
	f.Head = appendRunHeader([]byte{1}, &runHeader{stream: 1, end: 1, length: 100})
	if got := testing.AllocsPerRun(500, func() {
		must.OK(t, writeFrame(conn, f))
		_, _, err := tryFrame(conn, f)
		must.OK(t, err)
	}); got != 0 {
		t.Errorf("%v allocations for two frames", got)
	}
}
