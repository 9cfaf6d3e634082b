package membership

import (
	"context"
	"encoding/binary"

	"millrace/broker/cluster/recovery"
	"millrace/raft/calls"
	"millrace/raft/transport"
)

// Only nodes of release 0.9.0 make these calls, when an operator or their controller asks them for an unclean election.
var (
	// logEndsMethod has the request of logSizesMethod. The response has the leader epoch of the newest batch and the end of each log
	// (varints), or -1 and -1 for one that is not intact.
	logEndsMethod = calls.Method[[]byte, []byte]{Entry: calls.LogEnds}
	// endWaitsMethod is Member.EndWaits.
	endWaitsMethod = calls.Method[[]LogPlace, []LogPlace]{Entry: calls.EndWaits, MembersOnly: true}
)

func (n *node) serveOlderCalls() {
	endWaitsMethod.Serve(n.meta, func(ctx context.Context, _ transport.Identity, places []LogPlace) ([]LogPlace, error) {
		return n.EndWaits(ctx, places), nil
	})
	logEndsMethod.Serve(n.meta, func(_ context.Context, _ transport.Identity, body []byte) ([]byte, error) {
		places, err := decodeLogPlaces(body)
		questions := make([]recovery.Question, len(places))
		for i, p := range places {
			questions[i] = recovery.Question{Topic: p.Topic, Partition: p.Partition, Confirms: true}
		}
		return encodeLogEnds(recovery.Respond(n.dirs, n.partitions(), questions).Logs), err
	})
}

func encodeLogEnds(logs []recovery.Log) (b []byte) {
	for _, l := range logs {
		if !l.Intact {
			l.Epoch, l.End = -1, -1
		}
		b = binary.AppendVarint(binary.AppendVarint(b, int64(l.Epoch)), l.End)
	}
	return b
}
