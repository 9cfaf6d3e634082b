package membership

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"millrace/broker/cluster/compare"
	"millrace/internal/logging"
	"millrace/raft"
	"millrace/raft/calls"
	"millrace/raft/transport"
)

// Times of the comparison of elected replicas.
const (
	// compareGrace is how long a round waits for further brokers once it is ready.
	compareGrace = 100 * time.Millisecond
	// compareAgain is the time between two rounds while a replica waits, unless the rounds themselves take longer.
	compareAgain = 50 * time.Millisecond
)

// comparison is the state of this broker's part in package compare.
type comparison struct {
	responder compare.Responder
	began     time.Time // with a monotonic reading; the data directory was locked by then
	unclean   bool      // the previous process has not stopped cleanly
	waiting   atomic.Pointer[ComparisonWait]
	// rounds gets a value after each round, if it has room.
	rounds chan struct{}
	// impatient passes the requests of operators to compareElected.
	impatient chan *impatience
	endWaits  calls.Method[[]LogPlace, []LogPlace] // also calls this broker
	lines     logging.Limiter
	leaders   waitingLeaders
}

func (c *comparison) begin() {
	c.began, c.rounds, c.impatient = time.Now(), make(chan struct{}, 1), make(chan *impatience)
}

// serveComparisons responds to the elected replicas of other brokers from now on.
func (c *clustered) serveComparisons() {
	c.comparison.begin()
	r := &c.comparison.responder
	r.NodeID = c.o.NodeID
	r.Replica = func(topic raft.UUID, partition int32) compare.Replica {
		return compare.Find(c.dirs, c.partitions(), topic, partition)
	}
	compareMethod.Serve(c.meta, func(_ context.Context, _ transport.Identity, questions []compare.Question) (compare.Response, error) {
		if len(questions) > compare.QuestionsMax {
			return compare.Response{}, errLogEnds
		}
		now := time.Since(c.comparison.began)
		c.comparison.leaders.note(questions, now)
		return r.Respond(questions, now), nil
	})
	c.comparison.endWaits = endWaitsMethod.Serve(c.meta, c.endOwnWaits)
}

// noteEligibility records where this broker is eligible. It must be called before the registration.
func (c *clustered) noteEligibility(ctx context.Context, cmd *raft.RegisterBrokerV2) error {
	return c.untilAnswered(ctx, func() error {
		at := time.Since(c.comparison.began)
		img, err := c.meta.Latest(ctx)
		if err == nil {
			c.comparison.responder.Registering(img, at, cmd)
		}
		return err
	})
}

// compareElected compares the replicas that are elected with a log from the disk, until ctx ends.
func (n *node) compareElected(ctx context.Context) {
	o := compare.Options{NodeID: n.o.NodeID, Partitions: n.o.Partitions(), CleanStop: !n.comparison.unclean}
	if n.o.Cluster != nil {
		o.Patience = cmp.Or(n.o.Cluster.ComparePatience, compare.Patience)
	}
	comparer := compare.New(o)
	var asked *impatience // for the next round only
	for {
		var again <-chan time.Time
		began := time.Now()
		round := comparer.Begin(began.Sub(n.comparison.began))
		if round == nil {
			n.comparison.waiting.Store(nil)
		} else {
			if asked != nil {
				round.GiveUp(asked.names)
			}
			n.askReplicas(ctx, round)
			if ctx.Err() != nil {
				return
			}
			out, err := comparer.Finish(round, time.Since(n.comparison.began))
			if err != nil {
				n.o.Fail(fmt.Errorf("metadata could not be applied: %w", err))
				return
			}
			n.reportComparison(out)
			n.handOverLeads(ctx, out.Commands)
			again = time.After(max(compareAgain, time.Since(began)))
		}
		if asked != nil {
			close(asked.done)
			asked = nil
		}
		select {
		case n.comparison.rounds <- struct{}{}:
		default:
		}
		select {
		case <-ctx.Done():
			return
		case <-n.o.Partitions().UncomparedPoke():
		case <-again:
		case asked = <-n.comparison.impatient:
		}
	}
}

// WaitingLeaders implements Member.
func (n *node) WaitingLeaders() int {
	if w := n.comparison.waiting.Load(); w != nil {
		return w.Count
	}
	return 0
}

// awaitFirstComparison returns when the replicas that were elected at the unfencing have been through a round, so that the first
// clients do not meet leaders without a role.
func (n *node) awaitFirstComparison(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, compareMethod.Timeout)
	defer cancel()
	for n.comparison.waiting.Load() == nil {
		if _, elected := n.o.Partitions().Uncompared(); len(elected) == 0 {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-n.comparison.rounds:
		}
	}
}

// askReplicas sends the questions of a round concurrently, and adds the responses to it.
func (n *node) askReplicas(ctx context.Context, round *compare.Round) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type result struct {
		broker int32
		resp   compare.Response
	}
	results := make(chan result, len(round.Questions))
	for id, questions := range round.Questions {
		go func() {
			resp, err := n.askReplicasOf(ctx, id, questions)
			if err != nil {
				resp = compare.Response{}
			}
			results <- result{id, resp}
		}()
	}
	var grace *time.Timer
	for range round.Questions {
		if grace == nil && round.Ready() {
			grace = time.AfterFunc(compareGrace, cancel)
			defer grace.Stop()
		}
		r := <-results
		round.Add(r.broker, r.resp)
	}
}

// askReplicasOf returns one broker's response to any number of questions.
func (n *node) askReplicasOf(ctx context.Context, broker int32, questions []compare.Question) (all compare.Response, err error) {
	for part := range slices.Chunk(questions, compare.QuestionsMax) {
		resp, err := compareMethod.Call(ctx, n.meta, broker, part)
		if err != nil {
			return all, err
		}
		if len(all.Logs) > 0 && resp.BrokerEpoch != all.BrokerEpoch {
			return all, fmt.Errorf("broker %d has registered meanwhile", broker)
		}
		all = compare.Response{Logs: append(all.Logs, resp.Logs...), BrokerEpoch: resp.BrokerEpoch, Age: max(all.Age, resp.Age)}
	}
	return all, nil
}

// handOverLeads proposes the commands of a round. The next round repeats what has failed.
func (n *node) handOverLeads(ctx context.Context, commands []raft.Command) {
	for _, cmd := range commands {
		limit, cancel := context.WithTimeout(ctx, isrTimeout)
		_, err := n.meta.Propose(limit, cmd)
		if err == nil {
			err = n.o.AwaitApplied(limit, n.meta.Image().Index)
		}
		if cancel(); err != nil && ctx.Err() == nil {
			n.log.Info("election of replicas with longer logs not confirmed by the metadata, will retry", "error", err)
		}
	}
}

// reportComparison logs the outcome of a round, and keeps the waiting replicas for the status.
func (n *node) reportComparison(out compare.Outcome) {
	var yielding, unwitnessed logging.Names
	for _, y := range out.Yielding {
		yielding.Add(func() string {
			return fmt.Sprintf("%s-%d (ends at %d here, at %d on broker %d)", y.Partition.Topic, y.Partition.Index, y.OwnEnd, y.End, y.To)
		})
	}
	for _, p := range out.Unwitnessed {
		unwitnessed.Add(func() string { return fmt.Sprint(p.Topic, "-", p.Index) })
	}
	var losses logging.Names
	for _, l := range out.Losses {
		losses.Add(func() string {
			text := fmt.Sprintf("%s-%d (from offset %d on broker %d", l.Partition.Topic, l.Partition.Index, l.End, l.Leader)
			if len(l.Silent) > 0 {
				text += fmt.Sprintf(", without a response from %v", l.Silent)
			}
			return text + ")"
		})
	}
	if losses.Len() > 0 {
		n.log.Warn("all in-sync replicas of partitions with write.caching have crashed or are given up: these go on with the longest log, and lose any records that were only in memory",
			"partitions", losses.String())
	}
	if yielding.Len() > 0 {
		n.log.Info("other replicas have records that this broker lacks, and get the lead", "partitions", yielding.String())
	}
	if unwitnessed.Len() > 0 {
		n.log.Warn("no other replica that could have all records has returned in time: this broker leads with its own records, and any that its disk has lost in the crash are given up",
			"partitions", unwitnessed.String())
	}
	n.comparison.waiting.Store(comparisonWaitOf(out.Waiting))
	if w := n.comparison.waiting.Load(); w != nil && time.Since(n.comparison.began) > time.Second && n.comparison.lines.Allow(n.o.Now()) {
		var waiting logging.Names
		for _, e := range out.Waiting {
			waiting.Add(func() string { return fmt.Sprintf("%s-%d %v", e.Partition.Topic, e.Partition.Index, e.For) })
		}
		n.log.Info("elected replicas wait for the brokers in brackets, whose disks may have more of their records", "partitions", waiting.String(), "count", w.Count)
	}
}

// comparisonWaitOf returns nil for an empty list.
func comparisonWaitOf(list []compare.Waiting) *ComparisonWait {
	if len(list) == 0 {
		return nil
	}
	w := &ComparisonWait{Count: len(list)}
	for _, e := range list {
		if len(w.First) < leaderlessMax {
			w.First = append(w.First, LeaderlessPartition{e.Partition.Topic, e.Partition.Index, e.For})
		}
		w.Left, w.Endless = max(w.Left, Milliseconds(e.Left.Milliseconds())), w.Endless || e.Left < 0
	}
	return w
}
