package replica

import (
	"sync"
	"sync/atomic"

	"millrace/engine"
)

// traffic counts the bytes of a partition's clients on this broker, since the replica was opened.
type traffic struct {
	in, out          atomic.Int64
	ofFiles, ofStore atomic.Int64 // out includes the first, but not the second
	summed           TopicTraffic // what the topic's totals have of these; topicTraffic.mu guards it
}

// Traffic returns the bytes that this replica has appended as the leader, and those that consumers were sent from its log.
func (p *Partition) Traffic() (in, out int64) { return p.traffic.in.Load(), p.traffic.out.Load() }

// Cold reports whether the records come from files or the store, and not from the broker's memory.
func (r *Records) Cold() bool { return r.FromFiles || r.FromStore }

// CountSent counts records that were read from p when they are sent to a consumer.
func (r *Records) CountSent(p *Partition) {
	if r.FromStore {
		p.traffic.ofStore.Add(int64(r.Bytes))
		return
	}
	if p.traffic.out.Add(int64(r.Bytes)); r.FromFiles {
		p.traffic.ofFiles.Add(int64(r.Bytes))
	}
	engine.CountSent(p.Log(), r.ReadInfo)
}

// TopicTraffic has the bytes of a topic's producers and consumers on this broker. Cold is the part of Out for which Records.Cold holds.
type TopicTraffic struct{ In, Out, Cold int64 }

type topicTraffic struct {
	mu    sync.Mutex
	total TopicTraffic
}

// Traffic returns the topic's totals. They never fall, also not when a replica leaves the broker.
func (t *Topic) Traffic() TopicTraffic {
	t.traffic.mu.Lock()
	defer t.traffic.mu.Unlock()
	total := &t.traffic.total
	for _, p := range t.Partitions() {
		if p == nil {
			continue
		}
		of, stored := &p.traffic, p.traffic.ofStore.Load()
		now := TopicTraffic{of.in.Load(), of.out.Load() + stored, of.ofFiles.Load() + stored}
		total.In += now.In - of.summed.In
		total.Out += now.Out - of.summed.Out
		total.Cold += now.Cold - of.summed.Cold
		of.summed = now
	}
	return *total
}
