package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"millrace/tools/test/chaos/cluster"
	"millrace/tools/test/chaos/history"
	"millrace/tools/test/chaos/load"
)

// witness implements fault.Witness. Only the goroutine of the current fault uses it.
type witness struct {
	*test
	burster load.Burster
	topics  int // created for bursts

	stalls, bursts, stepBacks, rackLosses check
}

// check is something that a slowness must not cause, and how often that was tested.
type check struct {
	claim   string
	kind    history.Kind  // of a violation
	starved time.Duration // a lateness of this process that can cause the same harm

	judged, skipped int
}

func newWitness(t *test) *witness {
	return &witness{
		test:   t,
		stalls: check{claim: "a common stall moves no leader", kind: history.Moved, starved: 500 * time.Millisecond}, // the disks may not return together
		bursts: check{claim: "a burst is only delayed", kind: history.Storm, starved: time.Second},                   // a lease may end

		stepBacks:  check{claim: "a node that steps back may meet a failure"},
		rackLosses: check{claim: "the loss of a rack beside a step back leaves every partition a leader"},
	}
}

const (
	// stallEcho is the time after a stall in which the controller could still act on it.
	stallEcho = 3 * time.Second
	// burstPatience is several times what the link needs for a burst.
	burstPatience = time.Minute
	// wholeWithin is the time after a burst within which all replicas are in sync.
	wholeWithin = 10 * time.Second
	// stepBackPatience is several times what a node needs to notice its slow disk.
	stepBackPatience = 30 * time.Second
	// ledWithin is the time in which partitions get new leaders, if the quorum needs a slow disk and must elect a controller first.
	ledWithin = 30 * time.Second
)

// Stall implements fault.Witness.
func (w *witness) Stall(ctx context.Context, stall func()) error {
	w.lateness()
	before, err := inSync(ctx, w.admin, w.o.topicNames()...)
	if err != nil {
		return unlessEnded(ctx, err)
	}
	excuse := ""
	if moving, err := w.admin.ListPartitionReassignments(ctx, before.TopicsSet()); err != nil || len(moving.Sorted()) > 0 {
		excuse = "an earlier reassignment may not have ended"
	}
	stall()
	w.sleep(ctx, stallEcho)
	after, err := inSync(ctx, w.admin, w.o.topicNames()...)
	if err != nil {
		return unlessEnded(ctx, err)
	}
	moved, _ := leaderChanges(before, after)
	w.judge(&w.stalls, w.lateness(), excuse, moved)
	return nil
}

// SteppedBack implements fault.Witness. A node rightly stays if the other disks are slow too, as on a busy machine, or if a peer runs
// an older version. So that is no violation, but counts as skipped.
func (w *witness) SteppedBack(ctx context.Context, n *cluster.Node) bool {
	for began := time.Now(); ctx.Err() == nil; w.sleep(ctx, 50*time.Millisecond) {
		if n.SteppedBack() {
			w.stepBacks.judged++
			w.o.log.Info("stepped back", "node", n.ID, "after", time.Since(began).Round(time.Millisecond))
			return true
		}
		if time.Since(began) > stepBackPatience {
			w.stepBacks.skipped++
			w.o.log.Warn("a check cannot be judged", "that", w.stepBacks.claim, "because", n.String()+" has not stepped back")
			break
		}
	}
	return false
}

// LastReplicas implements fault.Witness. The check of a rack's loss counts as skipped from here until LedOutside has judged it.
func (w *witness) LastReplicas(ctx context.Context, rack string) (nodes []*cluster.Node, err error) {
	topics, err := inSync(ctx, w.admin, w.o.topicNames()...)
	if err != nil {
		return nil, unlessEnded(ctx, err)
	}
	for _, id := range lastReplicas(topics, w.inRack(rack)) {
		nodes = append(nodes, w.cluster.Nodes[id-1])
	}
	if w.rackLosses.skipped++; nodes == nil {
		w.o.log.Warn("a check cannot be judged", "that", w.rackLosses.claim, "because", "no partition has two replicas in rack "+rack)
	}
	return nodes, nil
}

func (w *witness) inRack(rack string) func(node int32) bool {
	return func(node int32) bool { return w.cluster.Nodes[node-1].Rack == rack }
}

// lastReplicas returns the nodes that would have the last replica of a partition, in order.
func lastReplicas(topics kadm.TopicDetails, lost func(node int32) bool) (nodes []int32) {
	topics.EachPartition(func(p kadm.PartitionDetail) {
		if left := slices.DeleteFunc(slices.Clone(p.Replicas), lost); len(left) == 1 {
			nodes = append(nodes, left[0])
		}
	})
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

// LedOutside implements fault.Witness.
func (w *witness) LedOutside(ctx context.Context, rack string) error {
	began := time.Now()
	asking, cancel := context.WithTimeout(ctx, ledWithin)
	defer cancel()
	found := errors.New("no node responds")
	err := persist(asking, func() error {
		topics, err := w.admin.ListTopics(asking, w.o.topicNames()...)
		if err != nil {
			return found
		}
		found = unled(topics, w.inRack(rack))
		return found
	})
	if err != nil {
		return unlessEnded(ctx, fmt.Errorf("%v after the loss of rack %s: %w", ledWithin, rack, err))
	}
	w.rackLosses.judged, w.rackLosses.skipped = w.rackLosses.judged+1, w.rackLosses.skipped-1
	w.o.log.Info("all partitions have leaders", "without_rack", rack, "after", time.Since(began).Round(time.Millisecond))
	return nil
}

// unled describes the partitions that have no leader, or one that is lost.
func unled(topics kadm.TopicDetails, lost func(node int32) bool) error {
	errs := []error{topics.Error()}
	topics.EachPartition(func(p kadm.PartitionDetail) {
		if p.Leader < 0 || lost(p.Leader) {
			errs = append(errs, fmt.Errorf("%s/%d has no live leader: replicas %v, in sync %v", p.Topic, p.Partition, p.Replicas, p.ISR))
		}
	})
	return errors.Join(errs...)
}

// leaderChanges describes the partitions that have had an election, except those that have only returned to their preferred
// leader, which it counts. A return follows an earlier fault by up to five minutes.
func leaderChanges(before, after kadm.TopicDetails) (moved []string, returned int) {
	for _, topic := range before.Sorted() {
		for _, was := range topic.Partitions.Sorted() {
			switch is := after[was.Topic].Partitions[was.Partition]; {
			case is.Leader == was.Leader && is.LeaderEpoch == was.LeaderEpoch:
			case is.Leader != was.Leader && is.Leader == was.Replicas[0]:
				returned++
			default:
				moved = append(moved, fmt.Sprintf("%s/%d went from node %d in epoch %d to node %d in epoch %d",
					was.Topic, was.Partition, was.Leader, was.LeaderEpoch, is.Leader, is.LeaderEpoch))
			}
		}
	}
	return moved, returned
}

// Burst implements fault.Witness. Each burst has a topic of its own, which is read back for the history and then deleted, so that
// later faults need not copy it.
func (w *witness) Burst(ctx context.Context, bytes int, limit func(node int, limited bool) error) error {
	w.topics++
	target := &load.Target{Seeds: w.cluster.Seeds(), Topics: []string{fmt.Sprint("burst-", w.topics)}, Partitions: 1, Recorder: w.recorder}
	err := w.administer(ctx, kerr.TopicAlreadyExists, func(ctx context.Context) error {
		_, err := w.admin.CreateTopic(ctx, 1, replicationFactor, nil, target.Topics[0])
		return err
	})
	if err == nil {
		err = w.checkBurst(ctx, target, bytes, limit)
	}
	if err == nil {
		err = w.administer(ctx, kerr.UnknownTopicOrPartition, func(ctx context.Context) error {
			_, err := w.admin.DeleteTopic(ctx, target.Topics[0])
			return err
		})
	}
	return unlessEnded(ctx, err)
}

// administer retries a change until it succeeds, or fails with done because an earlier try has succeeded.
func (w *witness) administer(ctx context.Context, done error, change func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, inSyncTimeout)
	defer cancel()
	return persist(ctx, func() error {
		if err := change(ctx); !errors.Is(err, done) {
			return err
		}
		return nil
	})
}

func (w *witness) checkBurst(ctx context.Context, target *load.Target, bytes int, limit func(node int, limited bool) error) error {
	name := target.Topics[0]
	before, err := inSync(ctx, w.admin, append(w.o.topicNames(), name)...)
	if err != nil {
		return err
	}
	p := before[name].Partitions[0]
	follower := int(p.Replicas[(slices.Index(p.Replicas, p.Leader)+1)%len(p.Replicas)])
	w.lateness()
	began := time.Now()
	sending, cancel := context.WithTimeout(ctx, burstPatience)
	defer cancel()
	burst, err := w.burster.Send(sending, target, bytes, func() error { return limit(follower, true) })
	if err != nil {
		return err
	}
	ended := time.Now()
	if err := limit(follower, false); err != nil {
		return err
	}
	after, err := inSync(ctx, w.admin, append(w.o.topicNames(), name)...)
	if err != nil {
		return err
	}
	whole := time.Since(ended)
	ends, err := load.Last(ctx, target)
	if err != nil {
		return err
	}
	stored := ends[history.Where{Topic: name}] - burst.First
	w.o.log.Info("burst", "leader", p.Leader, "slow_follower", follower, "sent", burst.Sent, "acknowledged", burst.Acked, "stored", stored,
		"repeated_requests", burst.Repeated, "took", ended.Sub(began).Round(time.Millisecond), "in_sync", whole.Round(time.Millisecond))
	excuse := ""
	if _, returned := leaderChanges(kadm.TopicDetails{name: before[name]}, after); returned > 0 {
		excuse = "the leadership has returned to a node that an earlier fault had struck"
	}
	before.EachPartition(func(was kadm.PartitionDetail) {
		if whole > wholeWithin && !slices.Equal(was.Replicas, after[was.Topic].Partitions[was.Partition].Replicas) {
			excuse = "the balancer has moved replicas meanwhile, which had to catch up too"
		}
	})
	w.judge(&w.bursts, w.lateness(), excuse, burstHarm(burst, stored, whole))
	return nil
}

// burstHarm describes what a burst has caused besides a delay. All replicas were in sync whole after its end.
func burstHarm(b load.Burst, stored int64, whole time.Duration) (harm []string) {
	if b.Acked != b.Sent || stored != b.Sent {
		harm = append(harm, fmt.Sprintf("of %d records, %d were acknowledged and %d stored", b.Sent, b.Acked, stored))
	}
	if b.Repeated > 0 {
		harm = append(harm, fmt.Sprintf("%d requests timed out or failed", b.Repeated))
	}
	if whole > wholeWithin {
		harm = append(harm, fmt.Sprintf("the replicas were in sync only %v after the burst", whole.Round(time.Second)))
	}
	return harm
}

// judge counts a check, and records its harm as a violation. It skips the check instead if the harm may have another cause: an
// excuse, or a machine that has delayed this process by too much.
func (w *witness) judge(c *check, late time.Duration, excuse string, harm []string) {
	if late >= c.starved {
		excuse = fmt.Sprintf("the machine was starved for %v", late.Round(time.Millisecond))
	}
	text := strings.Join(harm, "; ")
	if text != "" && excuse != "" {
		c.skipped++
		w.o.log.Warn("a check cannot be judged", "that", c.claim, "because", excuse, "found", text)
		return
	}
	c.judged++
	if text != "" {
		w.recorder.Add(history.Event{Kind: c.kind, Text: text})
	}
}

// summarize logs how often each check was judged. If one was always skipped, the release check does not count the run.
func (w *witness) summarize() {
	for _, c := range []check{w.stalls, w.bursts, w.stepBacks, w.rackLosses} {
		w.o.log.Info("check", "that", c.claim, "judged", c.judged, "skipped", c.skipped)
		if c.judged == 0 && c.skipped > 0 {
			w.o.log.Warn("SKIPPED: it could never be judged that " + c.claim)
		}
	}
}

// unlessEnded returns err unless the run has ended, which is then its cause.
func unlessEnded(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return nil
	}
	return err
}
