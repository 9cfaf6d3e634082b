package compare

import (
	"time"

	"millrace/raft"
)

// QuestionsMax bounds the questions of one call.
const QuestionsMax = 2000

// Question asks for one replica's Log.
type Question struct {
	Topic     raft.UUID
	Partition int32
	// Epoch is the newest leader epoch in the log of the elected replica, or -1, and End is the end of that log.
	Epoch int32
	End   int64
}

// Response has a Log for each Question, in the same order.
type Response struct {
	Logs []Log
	// BrokerEpoch is that of the responding process. It is 0 until that has registered, and anyEpoch for an earlier release.
	BrokerEpoch int64
	// Age is how long ago, at most, the replicas with Log.WasEligible were eligible.
	Age time.Duration
}

// Log describes one replica.
type Log struct {
	// Offline means that the replica's data directory is out of service. The metadata learns of that later.
	Offline bool
	// Intact is false for a log that is offline, missing, stopped or quarantined. The fields below are zero then.
	Intact bool
	// Epoch is the newest leader epoch in the log, or -1.
	Epoch                     int32
	Start, HighWatermark, End int64
	// SharedEpoch is the newest epoch in the log that is not above Question.Epoch, and SharedEnd its end. Both are -1 if the log has
	// no such epoch, or ends in an earlier one.
	SharedEpoch int32
	SharedEnd   int64
	// WasEligible means that the replica was in the ISR or ELR until its process registered, and that the registration
	// has not named it as one that lacks records.
	WasEligible bool
}

// anyEpoch is the Response.BrokerEpoch of a process that does not tell its own.
const anyEpoch = -1

// OfEarlierRelease returns the Response of a node that reports only the newest leader epoch and the end of each log.
func OfEarlierRelease(questions []Question, end func(Question) (epoch int32, end int64, intact bool)) Response {
	resp := Response{Logs: make([]Log, len(questions)), BrokerEpoch: anyEpoch}
	for i, q := range questions {
		epoch, end, intact := end(q)
		if !intact {
			continue
		}
		l := &resp.Logs[i]
		if *l = (Log{Intact: true, Epoch: epoch, Start: -1, HighWatermark: -1, End: end, SharedEpoch: -1, SharedEnd: -1}); epoch == q.Epoch {
			l.SharedEpoch, l.SharedEnd = epoch, end
		}
	}
	return resp
}
