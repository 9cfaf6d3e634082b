package membership

import (
	"encoding/binary"
	"errors"
	"time"

	"millrace/broker/cluster/compare"
	"millrace/broker/cluster/handover"
	"millrace/broker/cluster/pace"
	"millrace/broker/cluster/retreat"
	"millrace/engine/dirs"
	"millrace/raft"
	"millrace/raft/calls"
	"millrace/raft/controller"
)

var (
	// logEndsMethod asks a broker where its logs end. The controller uses it before an unclean election to find the replica that
	// lacks the fewest records.
	//
	//	request   for each log: topic id (16 bytes), partition (uvarint)
	//	response  for each log, in the same order: leader epoch of the newest batch, end (varints)
	//
	// The response is -1 and -1 for a log that is missing, stopped or damaged. A damaged log may lack records before its end.
	logEndsMethod = calls.Method[[]byte, []byte]{Entry: calls.LogEnds}
	// compareMethod asks a broker for the logs with which an elected replica compares its own.
	compareMethod = calls.Method[[]compare.Question, compare.Response]{Entry: calls.CompareLogs, Timeout: time.Second, MembersOnly: true}
	// endWaitsMethod asks a broker to give up the replicas that some of its elected ones wait for. It returns those that go on.
	endWaitsMethod = calls.Method[[]LogPlace, []LogPlace]{Entry: calls.EndWaits, Timeout: 10 * time.Second, MembersOnly: true}
	// handOverMethod asks a leader to prepare planned changes of leaders, and a successor whether it is about to stop.
	handOverMethod = calls.Method[handover.Question, handover.Answer]{Entry: calls.HandOver, Timeout: time.Second, MembersOnly: true}
	// paceMethod asks a node how fast its disk and its followers are.
	paceMethod = calls.Method[calls.None, retreat.Peer]{Entry: calls.Pace, Timeout: time.Second, MembersOnly: true}
	// stepBackMethod asks a node to propose a command for one whose disk is slow.
	stepBackMethod = calls.Method[retreat.Proposal, retreat.Outcome]{Entry: calls.StepBack, Timeout: isrTimeout, MembersOnly: true}
	// logSizesMethod has the request of logEndsMethod. It returns the bytes of each log, or 0 for one that the broker does not have.
	logSizesMethod = calls.Method[[]byte, []int64]{Entry: calls.LogSizes}
	// openMethod asks a node which of its addresses anyone may use. One such address opens the whole cluster.
	openMethod = calls.Method[calls.None, []string]{Entry: calls.OpenAddresses}
	// protocolsMethod asks a node for the protocols of its client listeners, by listener name.
	protocolsMethod = calls.Method[calls.None, map[string]string]{Entry: calls.Protocols, Timeout: 2 * time.Second}
	// healthMethod asks a node for what only that node knows about its health.
	healthMethod = calls.Method[calls.None, health]{Entry: calls.Health, Timeout: time.Second}
)

// health is the response to healthMethod.
type health struct {
	DiskFull bool `json:"disk_full,omitempty"`
	// Retreated: a disk is full, or was so a short time ago. Other nodes hand no roles to this one.
	Retreated bool `json:"retreated,omitempty"`
	// Certificates and Authorizer are as in NodeStatus.
	Certificates []Certificate `json:"certificates,omitempty"`
	Authorizer   *bool         `json:"authorizer,omitempty"`
	// Release is as in NodeStatus.
	Release string `json:"release,omitempty"`
	// TokenSecret is the node's tokenSecretMark.
	TokenSecret *string `json:"token_secret,omitempty"`
	// Dirs is as in NodeStatus.
	Dirs []dirs.Status `json:"dirs,omitempty"`
	// Stalls is as in NodeStatus. MovesVotes is always true. The status of 0.8.0 needs it to say that a vote will move.
	Stalls     []DiskStall `json:"disk_stalls,omitempty"`
	MovesVotes bool        `json:"moves_votes,omitempty"`
	// Slow has the slow parts that the node has noticed, of any node. SteppedBack is as in SlowParts.
	Slow        []pace.Finding `json:"slow,omitempty"`
	SteppedBack bool           `json:"stepped_back,omitempty"`
	// HeldPartitions is as in Report.
	HeldPartitions int `json:"held_partitions,omitempty"`
	Faults
	MirrorProblems []string `json:"mirror_problems,omitempty"`
}

// LogPlace names a log of any broker.
type LogPlace struct {
	Topic     raft.UUID
	Partition int32
}

// logPlacesMax bounds one question.
const logPlacesMax = 10_000

var errLogEnds = errors.New("malformed request or response about log end offsets")

func appendLogPlaces(b []byte, places []LogPlace) []byte {
	for _, p := range places {
		b = append(b, p.Topic[:]...)
		b = binary.AppendUvarint(b, uint64(p.Partition))
	}
	return b
}

func decodeLogPlaces(b []byte) ([]LogPlace, error) {
	var out []LogPlace
	for len(b) > 0 {
		var p LogPlace
		if len(b) < len(p.Topic) || len(out) == logPlacesMax {
			return nil, errLogEnds
		}
		b = b[copy(p.Topic[:], b):]
		n, size := binary.Uvarint(b)
		if size <= 0 || n > 1<<31-1 {
			return nil, errLogEnds
		}
		p.Partition, b = int32(n), b[size:]
		out = append(out, p)
	}
	return out, nil
}

func appendLogEnd(b []byte, epoch int32, end int64) []byte {
	return binary.AppendVarint(binary.AppendVarint(b, int64(epoch)), end)
}

// decodeLogEnds decodes an answer. Logs that the broker does not have are omitted.
func decodeLogEnds(b []byte, places []LogPlace) (map[LogPlace]controller.LogEnd, error) {
	out := map[LogPlace]controller.LogEnd{}
	for _, p := range places {
		epoch, n := binary.Varint(b)
		if n <= 0 || epoch < -1 || epoch > 1<<31-1 {
			return nil, errLogEnds
		}
		b = b[n:]
		end, n := binary.Varint(b)
		if n <= 0 || end < -1 {
			return nil, errLogEnds
		}
		if b = b[n:]; end >= 0 {
			out[p] = controller.LogEnd{Epoch: int32(epoch), End: end}
		}
	}
	if len(b) > 0 {
		return nil, errLogEnds
	}
	return out, nil
}
