package replication

import (
	"bytes"
	"testing"
	"time"

	"millrace/broker/replica"
	"millrace/engine"
	"millrace/engine/batch"
	"millrace/internal/testkit/must"
	"millrace/raft/transport"
)

// countingPartition counts runs in place of appending them.
type countingPartition struct {
	Partition
	runs int
}

func (p *countingPartition) AppendRun(replica.LeaderStream, *replica.Run) error {
	p.runs++
	return nil
}

func TestFramesAreProcessedWithoutAllocations(t *testing.T) {
	n, now := NewNode(NodeOptions{}), time.Unix(1, 0)
	s, r := newSender(n, 1, KindTail), n.Accept(1, KindTail)
	s.Connected(now)
	ack, mark := appendMessage(nil, &message{kind: msgAck, stream: 1}), appendMessage(nil, &message{kind: msgMark, stream: 1})
	p := &countingPartition{Partition: wire(t, 1, 1, smallEngine(), engine.LogConfig{})[0].parts[key(0)]}
	in := &leaderStream{r: r, state: taking, p: p}
	r.streams[2] = in
	raw, _ := oneBatch(100)
	batch.SetLeaderEpoch(raw, 0)
	var head []byte
	if got := testing.AllocsPerRun(100, func() {
		must.OK(t, s.OnFrame(now, frameToLeader, ack, nil))
		must.OK(t, r.OnFrame(now, frameToFollower, mark, nil))
		batch.SetBaseOffset(raw, in.end)
		head = appendRunHeader(append(head[:0], 1), &runHeader{stream: 2, start: in.end, end: in.end + 1, length: len(raw)})
		must.OK(t, r.OnFrame(now, frameRuns, head, raw))
	}); got != 0 || p.runs != 101 {
		t.Errorf("%v allocations for three frames; %d runs were appended", got, p.runs)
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

func TestHeldRunsUseTheirBuffersAgain(t *testing.T) {
	for _, size := range []int{0, 1, 53_000, runBytes, runBytes + 1} {
		frame := bytes.Repeat([]byte{7}, size)
		if got := testing.AllocsPerRun(200, func() {
			var run heldRun
			run.Batches = frame
			run.copyBatches()
			if !bytes.Equal(run.Batches, frame) || size > 0 && &run.Batches[0] == &frame[0] {
				t.Fatalf("a run of %d bytes has no copy of them", size)
			}
			run.recycle()
		}); got != 0 {
			t.Errorf("%v allocations for a run of %d bytes", got, size)
		}
	}
}
