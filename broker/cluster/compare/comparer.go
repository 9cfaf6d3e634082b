package compare

import (
	"maps"
	"slices"
	"time"

	"millrace/broker/replica"
	"millrace/internal/disabledrules"
	"millrace/raft"
)

// Patience is the default of Options.Patience. Machines that lose power together return within about this time of each other,
// and producers with Kafka's default delivery.timeout.ms still fail no record.
const Patience = time.Minute

// uncleanPatience limits the wait in topics that allow unclean elections. The controller waits as long before such an election.
const uncleanPatience = 10 * time.Second

// changesMax bounds the partitions of one command, which must not exceed 1 MiB. Further ones follow in the next round.
const changesMax = 5000

// Options are the options of New. All times are readings of one monotonic clock.
type Options struct {
	NodeID     int32
	Partitions *replica.Set
	// Began is a time at which the broker's previous process had ended.
	Began time.Duration
	// Patience is how long an elected replica waits for a witness. After a CleanStop only the replicas that
	// respond at once are compared, unless the log is in doubt.
	Patience  time.Duration
	CleanStop bool
}

// Comparer compares the elected replicas of one broker.
type Comparer struct {
	o     Options
	waits map[*replica.Partition]*wait
}

// wait is the state of one elected replica between rounds.
type wait struct {
	since time.Duration
	// admitting is the partition epoch in which the replica has proposed a larger ISR or accepted a loss, or -1. The proposal may be applied at any
	// time until that epoch changes, so the replica must not commit records without the new member before.
	admitting int32
}

// New returns a Comparer.
func New(o Options) *Comparer { return &Comparer{o: o} }

// Round is one exchange with the other replicas.
type Round struct {
	// Questions has the questions for each other broker.
	Questions map[int32][]Question

	img     *raft.Image
	age     time.Duration // of this process, before the first question was sent
	entries []*entry
	asked   map[int32][]*entry // parallel to Questions
	pending map[int32]bool     // live brokers that have neither responded nor failed
}

// entry is one elected replica in a round.
type entry struct {
	*wait
	p        *replica.Partition
	meta     *raft.Partition
	own      Log
	patience time.Duration
	unclean  bool // the topic allows unclean elections
	givenUp  bool // see Round.GiveUp
	last     bool // the patience has ended, so this round decides

	// needed are the replicas of which one, as a witness, ends the wait. All of them together end it too.
	needed    []int32
	responded []int32
	witnessed bool
	// start is the greatest log start of the witnesses.
	start int64
	// greatest is the broker with the greatest log that exceeds own, or raft.NoBroker. committed is as in Log.exceeds.
	greatest  int32
	log       Log
	committed bool
}

// Begin returns a round for the replicas that are elected now, or nil if there is none. It waits for an Apply in progress.
func (c *Comparer) Begin(now time.Duration) *Round {
	img, elected := c.o.Partitions.Uncompared()
	earlier := c.waits
	if c.waits = map[*replica.Partition]*wait{}; len(elected) == 0 {
		return nil
	}
	r := &Round{Questions: map[int32][]Question{}, img: img, age: now - c.o.Began, asked: map[int32][]*entry{}, pending: map[int32]bool{}}
	for _, p := range elected {
		t := img.TopicByID(p.TopicID)
		e := &entry{wait: earlier[p], p: p, meta: t.Partition(p.Index), own: describe(p.Log()), patience: c.o.Patience, greatest: raft.NoBroker}
		if e.wait == nil {
			e.wait = &wait{since: now, admitting: -1}
		}
		if e.unclean = img.MayBeUnclean(t); c.o.CleanStop && !e.own.InDoubt {
			e.patience = 0
		} else if e.unclean {
			e.patience = min(e.patience, uncleanPatience)
		}
		e.needed, e.last = needed(img, e.meta, c.o.NodeID, e.own), now >= e.since+e.patience
		c.waits[p], r.entries = e.wait, append(r.entries, e)
		for _, id := range e.meta.Replicas {
			if id != c.o.NodeID {
				r.Questions[id], r.asked[id] = append(r.Questions[id], Question{p.TopicID, p.Index, e.own.Epoch, e.own.End}), append(r.asked[id], e)
				if img.Live(id) {
					r.pending[id] = true
				}
			}
		}
	}
	return r
}

// needed returns the other replicas that may have confirmed committed records which the elected log lacks.
func needed(img *raft.Image, p *raft.Partition, self int32, own Log) []int32 {
	onlyEligible := img.KeepsEligible() && own.End >= p.Flushed && !own.InDoubt
	return slices.DeleteFunc(slices.Clone(p.Replicas), func(id int32) bool { return id == self || onlyEligible && !eligible(p, id) })
}

// GiveUp makes the round decide without the replicas that do not respond, for those named partitions in which all that do respond
// may have lost cached records. It must be called before Add.
func (r *Round) GiveUp(named func(*replica.Partition) bool) {
	for _, e := range r.entries {
		if e.own.InDoubt && named(e.p) {
			e.givenUp, e.last = true, true
		}
	}
}

// Brokers returns the keys of Questions in ascending order.
func (r *Round) Brokers() []int32 { return slices.Sorted(maps.Keys(r.Questions)) }

// Add takes a broker's response to all its questions. A response of another length, such as the zero value, means that the call has failed.
func (r *Round) Add(broker int32, resp Response) {
	if delete(r.pending, broker); len(resp.Logs) != len(r.asked[broker]) {
		return
	}
	// Another process than the image knows may have left the ISR and ELR, because it has lost records.
	known := r.img.Broker(broker)
	current := known != nil && resp.BrokerEpoch == known.Epoch
	for i, e := range r.asked[broker] {
		l := resp.Logs[i]
		witness := current && eligible(e.meta, broker)
		if witness && l.Intact {
			e.witnessed, e.start = e.witnessed || !l.InDoubt, max(e.start, l.Start)
		}
		// A replica is asked again if the registration of its process must still decide whether it is eligible, or if its disk is
		// offline. That disk may return with the records, like a node.
		offline := l.Offline || !l.Intact && slices.Contains(e.meta.Offline, broker)
		undecided := !current && eligible(e.meta, broker) || offline && !disabledrules.OfflineNotAwaited
		if !undecided || !r.img.KeepsEligible() {
			e.responded = append(e.responded, broker)
		}
		more, committed := l.exceeds(e.own, e.p.Log().EndOffsetForEpoch, standingOf(l, e.meta, witness))
		if more && e.prefers(r.img, broker, l) {
			e.greatest, e.log = broker, l
		}
		e.committed = e.committed || committed
	}
}

// prefers reports whether a log is a better choice than the greatest so far. Of equal logs it prefers one that can lead now.
func (e *entry) prefers(img *raft.Image, broker int32, l Log) bool {
	if e.greatest == raft.NoBroker {
		return true
	}
	if c := order(l, e.log); c != 0 {
		return c > 0
	}
	return img.Serves(e.meta, broker) && !img.Serves(e.meta, e.greatest)
}

// Ready reports whether the round should end after a short grace: no replica needs a further response, or only fenced brokers are
// left and can be asked again. A machine without power never responds, and must not delay the replicas that do not need it.
func (r *Round) Ready() bool {
	return !slices.ContainsFunc(r.entries, func(e *entry) bool { return len(e.awaited()) > 0 && (e.last || len(r.pending) > 0) })
}

// Outcome is the result of a round.
type Outcome struct {
	// Commands hand the lead of the replicas in Yielding to others. The caller proposes them, and begins a round when they are
	// applied or have failed.
	Commands []raft.Command
	Yielding []Yield
	// Waiting are the replicas that neither lead nor yield yet.
	Waiting []Waiting
	// Unwitnessed are the replicas that lead although another replica has not responded, or has not become live in time.
	Unwitnessed []*replica.Partition
	// Losses are the partitions that Commands let go on with the longest log, because all replicas may have lost cached records.
	Losses []Loss
}

// Yield describes a replica that hands the lead to another broker.
type Yield struct {
	Partition   *replica.Partition
	To          int32
	OwnEnd, End int64
}

// Loss describes a partition that goes on with the log of a broker, which ends at End. Silent are the replicas that have not responded in time.
type Loss struct {
	Partition *replica.Partition
	Leader    int32
	End       int64
	Silent    []int32
}

// Waiting describes an elected replica that waits for other brokers.
type Waiting struct {
	Partition *replica.Partition
	// For are the brokers of which one must respond or become live.
	For []int32
	// Left is the time until the replica leads without them. It is negative if the wait has no end, because one of them has
	// or may have committed records that the replica lacks.
	Left time.Duration
}

// Finish ends a round, and lets the replicas lead that may. It blocks like replica.Set.Apply, whose errors it returns.
func (c *Comparer) Finish(r *Round, now time.Duration) (out Outcome, err error) {
	h := newHandover(r.img, c.o.NodeID)
	var lead []*replica.Partition
	for _, e := range r.entries {
		left, silent := e.since+e.patience-now, e.awaited()
		if e.givenUp && e.mayHaveLost(r.img) {
			left, e.unclean = 0, true
		}
		switch {
		case e.mayHaveLost(r.img) && !e.unclean && len(e.eligibleOf(silent)) > 0:
			out.Waiting = append(out.Waiting, Waiting{e.p, e.eligibleOf(silent), -1})
		case len(silent) > 0 && left > 0:
			out.Waiting = append(out.Waiting, Waiting{e.p, silent, left})
		case e.greatest != raft.NoBroker && r.img.Serves(e.meta, e.greatest) && e.mayHaveLost(r.img):
			h.acceptLoss(e, e.greatest, &out)
		case e.greatest != raft.NoBroker && r.img.Serves(e.meta, e.greatest):
			if h.yield(e) {
				out.Yielding = append(out.Yielding, Yield{e.p, e.greatest, e.own.End, e.log.End})
			}
		case e.committed:
			out.Waiting = append(out.Waiting, Waiting{e.p, []int32{e.greatest}, -1})
		case e.greatest != raft.NoBroker && left > 0:
			out.Waiting = append(out.Waiting, Waiting{e.p, []int32{e.greatest}, left})
		case e.admitting == e.meta.PartitionEpoch && !e.mayHaveLost(r.img):
			h.alter(e, e.meta.ISR) // changes the partition epoch
		default:
			if e.start > e.own.Start && !disabledrules.CompareEndsOnly {
				if err := e.p.DeleteUncompared(e.start); err != nil {
					return out, err
				}
			}
			if e.mayHaveLost(r.img) {
				h.acceptLoss(e, c.o.NodeID, &out)
			} else if lead = append(lead, e.p); e.patience > 0 && (len(silent) > 0 || e.greatest != raft.NoBroker) {
				out.Unwitnessed = append(out.Unwitnessed, e.p)
			}
		}
	}
	out.Commands = h.commands()
	return out, c.o.Partitions.Compared(lead)
}

// mayHaveLost reports whether every replica that has responded may lack acknowledged records.
func (e *entry) mayHaveLost(img *raft.Image) bool {
	return e.own.InDoubt && !e.witnessed && img.Level >= raft.CachingLevel
}

// eligibleOf returns those of the replicas that are in the ISR or ELR.
func (e *entry) eligibleOf(replicas []int32) []int32 {
	return slices.DeleteFunc(slices.Clone(replicas), func(id int32) bool { return !eligible(e.meta, id) })
}

// awaited returns the needed replicas that have not responded, unless a witness has.
func (e *entry) awaited() []int32 {
	if e.witnessed {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(e.needed), func(id int32) bool { return slices.Contains(e.responded, id) })
}
