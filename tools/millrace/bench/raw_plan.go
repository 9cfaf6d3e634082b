package bench

import (
	"context"
	"fmt"
	"net"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"

	"millrace/engine/batch"
)

// rawRequestMax bounds a request with several batches. It is the default of socket.request.max.bytes.
const rawRequestMax = 100 << 20

// rawPlan is what a raw run prepares before its clock starts. During the run only the connections change, each on its thread.
type rawPlan struct {
	batches    []rawBatch
	head       []byte // of every request
	places     []place
	firstPlace map[string]int // by topic, the index in places of its partition 0
	conns      []*rawConn
}

// place is a partition that a raw run writes to.
type place struct {
	topic     string
	partition int32
	leader    kadm.BrokerDetail
}

// rawTopics returns the names of a run's topics.
func rawTopics(o *Options) []string {
	names := []string{o.Topic}
	for i := 1; i < o.Topics; i++ {
		names = append(names, o.Topic+"-"+strconv.Itoa(i))
	}
	return names
}

// places returns the partitions of t and those of the run's other topics. It creates these topics if necessary.
func places(ctx context.Context, o *Options, t target) ([]place, error) {
	var all []place
	for i, name := range rawTopics(o) {
		if i > 0 {
			of := *o
			of.Topic = name
			var err error
			if t, err = prepareTopic(ctx, &of, true); err != nil {
				return nil, err
			}
		}
		for _, p := range t.partitions {
			all = append(all, place{topic: name, partition: p, leader: t.leaders[p]})
		}
	}
	return all, nil
}

// connect opens the run's connections, to each leader in turn. The caller must call close, also after an error.
func (p *rawPlan) connect(ctx context.Context, o *Options, t target) (err error) {
	if p.places, err = places(ctx, o, t); err != nil {
		return err
	}
	p.head, p.firstPlace = requestHead(o), map[string]int{}
	byLeader := map[int32][]int{}
	var leaders []kadm.BrokerDetail
	for i, at := range p.places {
		p.firstPlace[at.topic] = i - int(at.partition)
		if byLeader[at.leader.NodeID] == nil {
			leaders = append(leaders, at.leader)
		}
		byLeader[at.leader.NodeID] = append(byLeader[at.leader.NodeID], i)
	}
	largest := 0
	for i := range p.batches {
		largest = max(largest, p.batches[i].size())
	}
	for i := range o.Concurrency {
		turn := i % len(leaders)
		producer := newRawProducer(o, byLeader[leaders[turn].NodeID], i/len(leaders), (o.Concurrency-turn+len(leaders)-1)/len(leaders))
		producer.nextBatch = i * len(p.batches) / o.Concurrency
		if producer.width > 1 && producer.width*largest > rawRequestMax {
			return fmt.Errorf("%d batches of up to %d bytes exceed a request's %d MiB: lower --request-partitions", producer.width, largest, rawRequestMax>>20)
		}
		c := &rawConn{fd: -1, producer: producer, under: make([]rawRequest, o.Inflight)}
		p.conns = append(p.conns, c)
		if err := c.open(ctx, o, leaders[turn]); err != nil {
			return err
		}
	}
	return nil
}

// newRawProducer returns the producer of the nth of so many connections to the leader of the places led. With
// RequestPartitions it writes to all of them, as a client with keys does. Otherwise it writes to its share, or to one if
// there are more connections than partitions.
func newRawProducer(o *Options, led []int, nth, of int) rawProducer {
	p := rawProducer{width: 1, id: batch.NoProducerID, epoch: -1}
	if o.RequestPartitions > 0 {
		p.places, p.width, p.nextPlace = led, min(o.RequestPartitions, len(led)), nth*len(led)/of
		return p
	}
	for k := nth % len(led); k < len(led); k += of {
		p.places = append(p.places, led[k])
	}
	return p
}

func (p *rawPlan) close() {
	for _, c := range p.conns {
		c.close()
	}
}

func addressOf(b kadm.BrokerDetail) string {
	return net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
}
