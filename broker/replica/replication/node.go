package replication

import (
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"millrace/broker/replica"
	"millrace/broker/replica/admission"
	"millrace/raft/transport"
)

// Kinds of connections.
const (
	KindTail    = transport.KindFirstFree     // sends new records from the ring
	KindCatchUp = transport.KindFirstFree + 1 // sends older records from segments, until the follower reaches the tail
)

// Times of the streams.
const (
	backoffMin = 100 * time.Millisecond
	backoffMax = 2 * time.Second
	markDelay  = 5 * time.Millisecond // delay of messages without data, so that several share a frame
	ackDelay   = 5 * time.Millisecond // delay of acknowledgements for batches that are received and not stored
	// holdDelay is the interval at which throttled streams are checked. One that has come in sync meanwhile delays
	// producers.
	holdDelay = 10 * time.Millisecond
)

// NodeOptions are the options of NewNode.
type NodeOptions struct {
	NodeID int32
	// BrokerEpoch returns the epoch of this process's registration; 0 before it.
	BrokerEpoch func() int64
	// ImageIndex returns the raft index of the image that all partitions have applied. A stream waits until that
	// includes the leader's image.
	ImageIndex func() uint64
	// Find returns this broker's replica of a partition, or nil.
	Find func(Key) Partition
	// OnLane is called for each new lane. It is called under a lock, so it must not block and must not call the Node.
	OnLane func(*Lane)
	// RunBlocking runs f, which may block on the device: on a goroutine, or at once in a simulation.
	RunBlocking func(f func())
	// LeaderRate and FollowerRate return the bytes per second that throttled replicas share (Partition.Throttled):
	// those that this broker leads, and those that it follows. 0 or a nil function means no limit.
	LeaderRate, FollowerRate func() int64
	// CopyRate returns the bytes per second that this broker may send, and that it may receive, for the replicas of which
	// Copies is true. 0 or a nil function means no limit, and a negative rate holds them.
	CopyRate func() int64
	Copies   func(topic [16]byte, partition, follower int32) bool
	Logger   *slog.Logger
	// Refuse returns why this broker does not accept a new stream of a partition, or nil. It must not block, and may be nil.
	Refuse func(key Key, leaderLogStart int64) error
	// StaysOut reports whether this broker follows a partition without joining its ISR. It must not block, and may be nil.
	StaysOut func(Key) bool
	// Admission lets streams with many bytes take turns with this broker's bulk producers. It may be nil.
	Admission *admission.Admission
	// Flushed: the caller promises to call Replication.Flush for a partition's shard after Stored, and after Appended
	// with quiet.
	Flushed bool
}

// Node holds the state machines of one broker: a Sender for each connection to a follower, a Receiver for each
// connection from a leader, and the maps from partitions to their streams. It has no goroutine and no clock. All
// methods are safe for concurrent use; those of replica.Replicator wait for leaf locks only.
type Node struct {
	o       NodeOptions
	closing atomic.Bool // long work on the device must end

	mu           sync.Mutex // guards the fields up to receivers, and changes of the maps; a leaf lock except for OnLane
	lanes        []*Lane
	shardCount   int
	shards       sync.Map // *engine.Shard -> *shard
	led          sync.Map // Partition -> *ledPartition
	streamOwners sync.Map // Partition -> *streamOwner

	receivers map[*Receiver]struct{}

	leading, following  throttle
	copiesOut, copiesIn throttle
}

// ledPartition is a partition that this broker leads.
type ledPartition struct {
	streams atomic.Pointer[[]*followerStream]
}

// NewNode returns a node without lanes.
func NewNode(o NodeOptions) *Node {
	if o.OnLane == nil {
		o.OnLane = func(*Lane) {}
	}
	unlimited := func() int64 { return 0 }
	if o.LeaderRate == nil {
		o.LeaderRate = unlimited
	}
	if o.FollowerRate == nil {
		o.FollowerRate = unlimited
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	return &Node{
		o: o, receivers: map[*Receiver]struct{}{},
		leading: throttle{leads: true, rate: o.LeaderRate}, following: throttle{rate: o.FollowerRate},
	}
}

// Lead implements replica.Replicator.
func (n *Node) Lead(p *replica.Partition, followers []int32) {
	n.lead(p, Key{p.TopicID, p.Index}, followers)
}

// Resign implements replica.Replicator.
func (n *Node) Resign(p *replica.Partition) { n.resign(p) }

// Appended implements replica.Replicator. While the follower's sender has not processed the previous call, it costs a
// lookup and one atomic load per follower.
func (n *Node) Appended(p *replica.Partition, quiet bool) {
	n.notifyOrDefer(p, newsAppended, quiet && n.o.Flushed)
}

// Moved implements replica.Replicator.
func (n *Node) Moved(p *replica.Partition) { n.notify(p, newsMoved) }

// Deleted implements replica.Replicator.
func (n *Node) Deleted(p *replica.Partition) { n.deleted(p) }

// Stored implements replica.Replicator.
func (n *Node) Stored(p *replica.Partition) { n.stored(p) }

func (n *Node) lead(p Partition, key Key, followers []int32) {
	n.mu.Lock()
	defer n.mu.Unlock()
	v, _ := n.led.LoadOrStore(p, &ledPartition{})
	led := v.(*ledPartition)
	var old []*followerStream
	if list := led.streams.Load(); list != nil {
		old = *list
	}
	flows := make([]*followerStream, 0, len(followers))
	for _, id := range followers {
		if id == n.o.NodeID {
			continue
		}
		if o := streamTo(flows, id); o != nil {
			continue // a duplicate
		}
		o := streamTo(old, id)
		if o == nil {
			from := n.shardOf(p)
			o = &followerStream{key: key, p: p, follower: id, index: -1}
			o.home.Store(n.lane(from, id).Tail)
			o.bell = from.tailBells[id]
		}
		flows = append(flows, o)
	}
	led.streams.Store(&flows)
	for _, o := range old {
		if streamTo(flows, o.follower) == nil {
			o.unwanted.Store(true)
			o.notify(newsChanged)
		}
	}
	for _, o := range flows {
		o.notify(newsChanged)
	}
}

func streamTo(flows []*followerStream, id int32) *followerStream {
	for _, o := range flows {
		if o.follower == id {
			return o
		}
	}
	return nil
}

func (n *Node) resign(p Partition) {
	n.mu.Lock()
	defer n.mu.Unlock()
	v, ok := n.led.LoadAndDelete(p)
	if !ok {
		return
	}
	for _, o := range *v.(*ledPartition).streams.Load() {
		o.unwanted.Store(true)
		o.notify(newsChanged)
	}
}

func (n *Node) notify(p Partition, news uint32) { n.notifyOrDefer(p, news, false) }

func (n *Node) notifyOrDefer(p Partition, news uint32, quiet bool) {
	v, ok := n.led.Load(p)
	if !ok {
		return
	}
	if flows := v.(*ledPartition).streams.Load(); flows != nil {
		for _, o := range *flows {
			o.notifyOrDefer(news, quiet)
		}
	}
}

func (n *Node) deleted(p Partition) {
	n.notify(p, newsMoved)
	n.notifyReceiver(p, newsDeleted)
}

func (n *Node) stored(p Partition) { n.notifyReceiver(p, newsStored) }

// notifyReceiver reports an event to the stream that a partition follows.
func (n *Node) notifyReceiver(p Partition, news uint32) {
	v, ok := n.streamOwners.Load(p)
	if !ok {
		return
	}
	if in := v.(*streamOwner).taken.Load(); in != nil && !(news == newsStored && in.hasTold(p)) {
		in.notify(news)
	}
}

// ImageChanged must be called when ImageIndex, BrokerEpoch or the results of Find may have changed.
func (n *Node) ImageChanged() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for r := range n.receivers {
		r.imageChanged()
	}
}

// Accept returns the follower's end of a connection that a leader opened. Lost ends it.
func (n *Node) Accept(leader int32, kind transport.Kind) *Receiver {
	r := newReceiver(n, leader, kind)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.receivers[r] = struct{}{}
	return r
}

// streamOwner records which stream a partition follows. It exists while a receiver has a stream of the partition.
type streamOwner struct {
	refs int // guarded by Node.mu
	// following is held while a stream takes over the partition or truncates its log. So taken is the last stream
	// that took over, and none takes over during a truncation.
	following sync.Mutex
	taken     atomic.Pointer[leaderStream]
}

func (n *Node) acquireStreamOwner(p Partition) *streamOwner {
	n.mu.Lock()
	defer n.mu.Unlock()
	v, _ := n.streamOwners.LoadOrStore(p, &streamOwner{})
	s := v.(*streamOwner)
	s.refs++
	return s
}

// releaseStreamOwner releases a reference to s. If in is not nil and owns the partition, it no longer does.
func (n *Node) releaseStreamOwner(p Partition, s *streamOwner, in *leaderStream) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if in != nil {
		s.taken.CompareAndSwap(in, nil)
	}
	if s.refs--; s.refs == 0 {
		n.streamOwners.Delete(p)
	}
}
