package producers

import (
	"fmt"
	"slices"
	"strings"
)

// Advice is the one change that would help a producer most.
type Advice struct {
	// Kind is for programs: errors, quota, disk, sharing, connections, transactions, async, linger, batches, in-flight, partitions, validation,
	// compression, idempotence or none.
	Kind string `json:"kind"`
	// Reason has the evidence, in sentences.
	Reason string `json:"reason"`
	// Change has settings or calls of the producer's library, or a command. It is empty if there is nothing to change, or if a
	// change could harm in one of the Ways.
	Change string `json:"change,omitempty"`
	// Ways are set if the right change depends on something that the broker cannot see. They are then shown instead of Change.
	Ways [2]Way `json:"ways,omitzero"`
	// Safer has the settings that end a risk of lost or duplicated records, which Reason then names. They can lower the rate, so
	// they are never part of a change. Kind is idempotence if there is only this to say.
	Safer string `json:"safer,omitempty"`
}

// Way is the advice for one of two cases that the broker cannot tell apart.
type Way struct {
	// Case is for programs: waits, must-wait, need-not-wait, does-not-wait, short-lived, long-lived, small-transactions,
	// large-transactions, compressible or incompressible.
	Case string `json:"case"`
	// If is the condition by which a user recognizes the case. It continues a sentence that begins with "If".
	If string `json:"if"`
	// Change is empty if there is nothing to change in this case.
	Change string `json:"change,omitempty"`
}

// The cases of waiting, which several rules use.
var (
	waits       = Way{Case: "waits", If: "callers wait for their records' results before they send more"}
	mustWait    = Way{Case: "must-wait", If: "the application has to wait for each record"}
	needNotWait = Way{Case: "need-not-wait", If: "the application waits for each record, but could go on without the result"}
	doesNotWait = Way{Case: "does-not-wait", If: "the application sends on without waiting for results"}
)

func (w Way) then(change string) Way {
	w.Change = change
	return w
}

func either(kind, reason string, a, b Way) Advice {
	return Advice{Kind: kind, Reason: reason, Ways: [2]Way{a, b}}
}

// subject is a producer with what the rules need to know beside it.
type subject struct {
	*Producer
	dialect
	requests         float64 // in the window
	streams          int     // see Batches.Streams
	clientPartitions int     // of all topics that the client writes to
	nodes            []Node
	caching          bool // the topic has write caching
}

// rules are sorted by what their change gains: errors first, then the rate. A rule returns the zero Advice if it does not apply.
var rules = []func(*subject) Advice{
	refused, throttled, slowDisk, yields, shortLived, smallTransactions, synchronous, lingersInVain, fullBatches, smallBatches,
	oneInFlight, fewPartitions, expensiveChecks, uncompressed,
}

func advise(s *subject) Advice {
	s.dialect = dialects[s.Library]
	a := faster(s)
	if s.waitsForFlushes() && slices.Contains([]string{"async", "in-flight", "none"}, a.Kind) {
		a.Reason += " Much of its wait is for the flush. The topic setting write.caching=true ends that, but " + CachingPrice + "."
	}
	switch risk := s.risk(); {
	case risk == "":
	case a.Kind == "none":
		a = Advice{Kind: "idempotence", Reason: risk, Safer: s.idempotence}
	default:
		a.Reason, a.Safer = strings.TrimSpace(a.Reason+" "+risk), s.idempotence
	}
	return a
}

// faster returns the advice of the first rule that applies, or says what limits the producer.
func faster(s *subject) Advice {
	for _, rule := range rules {
		if a := rule(s); a.Kind != "" {
			return a
		}
	}
	if s.Waiting >= mostly {
		if limit := s.clusterLimit(); limit != "" {
			return Advice{Kind: "none", Reason: "The settings are good, and more producers would not help. " + limit}
		}
		return Advice{Kind: "none", Reason: "The settings are good. For a higher rate add producers, or find the cluster's limit with millrace bench."}
	}
	reason := fmt.Sprintf("The producer waits for the broker only %s of the time, so the broker does not limit it. "+
		"For a higher rate, look at the application's CPU time first, and then at the network.", percent(s.Waiting))
	if s.shorterLinger() != "" && s.BytesPerBatch < goodBatchBytes {
		reason += " If callers wait for their records, a shorter linger time helps: " + s.shorterLinger() + "."
	}
	return Advice{Kind: "none", Reason: reason}
}

func percent(share float64) string { return fmt.Sprintf("%.0f%%", 100*share) }

// largeFlushBytes is what usual disks write in the time of one small flush: 0.25 ms at 500 MB/s, or 1 ms at 125 MB/s.
const largeFlushBytes = 128 << 10

// HasLargeFlushes reports whether the time of a flush is mostly that of writing its bytes, and not the device's latency.
func (n Node) HasLargeFlushes() bool {
	return n.BytesPerFlush >= largeFlushBytes && n.FlushMillis >= 2*n.SmallFlushMillis
}

// WritesAtFullSpeed reports whether the disk's bandwidth is used up.
func (n Node) WritesAtFullSpeed() bool { return n.WALBusy >= 0.8 && n.HasLargeFlushes() }
