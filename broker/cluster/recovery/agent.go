package recovery

import (
	"context"
	"math"
	"slices"
	"time"

	"millrace/broker/replica"
	"millrace/engine/dirs"
	"millrace/internal/disabledrules"
	"millrace/raft"
)

// Patience is the default of Agent.Patience. Machines that lose power together return within about this time of each other,
// and producers with Kafka's default delivery.timeout.ms still fail no record.
const Patience = time.Minute

// uncleanPatience limits the wait in topics that allow unclean elections. The controller waits as long before such an election.
const uncleanPatience = 10 * time.Second

// Agent makes the verdicts of one broker. All fields but CleanStop are required.
type Agent struct {
	// Ask sends the questions of a survey, and adds the responses to it. It returns shortly after Survey.Ready.
	Ask func(context.Context, *Survey)
	// Propose returns the result of each item of a command.
	Propose func(context.Context, raft.Command) ([]raft.ItemResult, error)
	// Now reads a monotonic clock.
	Now func() time.Time
	// Patience is how long a candidate waits for a witness. After a CleanStop only the replicas that respond at once are compared,
	// unless the log is in doubt.
	Patience  time.Duration
	CleanStop bool

	since map[*replica.Partition]time.Time // when each candidate of the last round was elected
}

// Outcome is a verdict that waits, or that the metadata has applied.
type Outcome struct {
	raft.Verdict
	Topic string
	// End is that of the log of Verdict.Broker.
	End int64
	// Left is the time until the candidate's patience ends.
	Left time.Duration
}

// Round takes one step for each replica of this broker that is recovering, and reports whether there was any. It blocks like
// replica.Set.Apply, whose errors it returns.
func (a *Agent) Round(ctx context.Context, partitions *replica.Set) (out []Outcome, busy bool, err error) {
	img, candidates := partitions.Candidates()
	now, earlier := a.Now(), a.since
	if a.since = make(map[*replica.Partition]time.Time, len(candidates)); len(candidates) == 0 {
		return nil, false, nil
	}
	for _, p := range candidates {
		if a.since[p] = earlier[p]; a.since[p].IsZero() {
			a.since[p] = now
		}
	}
	if slices.ContainsFunc(candidates, (*replica.Partition).Verified) { // these ask nobody, and must not wait for the others' survey
		candidates = slices.DeleteFunc(candidates, func(p *replica.Partition) bool { return !p.Verified() })
	}
	s := newSurvey(img)
	for _, p := range candidates {
		a.include(s, p, now)
	}
	if a.Ask(ctx, s); ctx.Err() != nil {
		return nil, false, nil
	}
	out, err = a.conclude(ctx, s, partitions)
	return out, true, err
}

// include adds a candidate to a survey.
func (a *Agent) include(s *Survey, p *replica.Partition, now time.Time) {
	e, own := s.include(dirs.KeyOf(p.Log()), InTime), new(describe(p.Log(), true))
	e.candidate, e.EpochEnds, e.Verified = p, p.Log().EndOffsetForEpoch, p.Verified()
	for i, id := range e.Partition.Replicas {
		if id == e.Partition.Elected() {
			e.Logs[i] = own
		} else if !e.Verified {
			s.ask(id, e, own)
		}
	}
	switch waited := now.Sub(a.since[p]); {
	case s.img.MayBeUnclean(s.img.TopicByID(p.TopicID)) && waited >= min(a.Patience, uncleanPatience):
		e.Urgency = Unclean
	case waited >= a.patience(e):
		e.Urgency = Overdue
	}
}

// patience returns how long a candidate waits for a witness.
func (a *Agent) patience(e *entry) time.Duration {
	switch {
	case a.CleanStop && !e.log(e.Partition.Elected()).InDoubt:
		return 0
	case e.Image.MayBeUnclean(e.Image.TopicByID(e.key.Topic)):
		return min(a.Patience, uncleanPatience)
	}
	return a.Patience
}

// conclude decides all partitions of a survey, and proposes the verdicts. The next round repeats those that have failed. partitions
// may be nil if the survey has no candidate.
func (a *Agent) conclude(ctx context.Context, s *Survey, partitions *replica.Set) (out []Outcome, err error) {
	var verdicts []raft.Verdict
	var entries []*entry // parallel to verdicts
	for _, e := range s.entries {
		d := Decide(&e.Case)
		if e.candidate == nil && d.Action.Waits() {
			continue
		}
		if e.candidate != nil && d.Start > e.candidate.Log().LogStartOffset() && !disabledrules.CompareEndsOnly {
			if err := e.candidate.AdoptLogStart(d.Start); err != nil {
				return nil, err
			}
		}
		v := d.Verdict(s.img, e.key)
		if verdicts, entries = append(verdicts, v), append(entries, e); v.Action.Waits() {
			out = append(out, a.outcome(e, v))
		}
	}
	for _, proposal := range Proposals(s.img, verdicts) {
		items, failed := a.Propose(ctx, proposal.Command)
		if failed != nil {
			break
		}
		var verified []*replica.Partition
		for n, i := range proposal.Verdicts {
			if i < 0 || items[n].Code != raft.OK || verdicts[i].Action.Waits() {
				continue
			}
			if out = append(out, a.outcome(entries[i], verdicts[i])); verdicts[i].Action == raft.Lead {
				verified = append(verified, entries[i].candidate)
			}
		}
		if len(verified) > 0 {
			if err := partitions.Verify(verified); err != nil {
				return out, err
			}
		}
	}
	return out, nil
}

// Verdict returns a decision about a partition of an image in the form of the metadata.
func (d Decision) Verdict(img *raft.Image, k dirs.Key) raft.Verdict {
	return raft.Verdict{
		TopicID: k.Topic, Partition: k.Partition, PartitionEpoch: img.TopicByID(k.Topic).Partition(k.Partition).PartitionEpoch,
		Action: d.Action, Broker: d.Broker, BrokerEpoch: img.Broker(d.Broker).Epoch, Nodes: d.Nodes,
	}
}

func (a *Agent) outcome(e *entry, v raft.Verdict) Outcome {
	o := Outcome{Verdict: v, Topic: e.Image.TopicByID(v.TopicID).Name, End: e.log(v.Broker).End}
	if e.candidate != nil {
		o.Left = max(0, a.since[e.candidate].Add(a.patience(e)).Sub(a.Now()))
	}
	return o
}

// EndWaits lets partitions of an image go on without the replicas that their candidates wait for, as far as an operator's urgency allows
// that. It returns those that do. With dryRun it returns those that would.
func (a *Agent) EndWaits(ctx context.Context, img *raft.Image, keys []dirs.Key, u Urgency, dryRun bool) (out []Outcome) {
	s := a.surveyServing(ctx, img, keys, u)
	if !dryRun {
		out, _ = a.conclude(ctx, s, nil) // only a candidate's log can fail
		return out
	}
	for _, e := range s.entries {
		if d := Decide(&e.Case); !d.Action.Waits() {
			out = append(out, a.outcome(e, d.Verdict(img, e.key)))
		}
	}
	return out
}

// Choose names in each unclean election of a list the replica that lacks the fewest records, or withdraws the election by clearing its
// Unclean. It leaves an election as it is if no replica has described an intact log. It reports whether all serving replicas have responded.
func (a *Agent) Choose(ctx context.Context, img *raft.Image, list []raft.Election, u Urgency) (all bool) {
	var keys []dirs.Key
	var elections []*raft.Election // parallel to keys
	for i := range list {
		e := &list[i]
		if p := img.TopicByID(e.TopicID).Partition(e.Partition); e.Unclean && p != nil && p.Elected() == raft.NoLeader {
			keys, elections = append(keys, dirs.Key{Topic: e.TopicID, Partition: e.Partition}), append(elections, e)
		}
	}
	s := a.surveyServing(ctx, img, keys, u)
	for i, e := range s.entries {
		if d := Decide(&e.Case); d.Action.Waits() {
			elections[i].Unclean = false
		} else if d.Broker != raft.NoBroker {
			elections[i].Leader = d.Broker
		}
	}
	return s.complete()
}

// surveyServing asks the serving replicas of some partitions.
func (a *Agent) surveyServing(ctx context.Context, img *raft.Image, keys []dirs.Key, u Urgency) *Survey {
	s := newSurvey(img)
	for _, k := range keys {
		e := s.include(k, u)
		for _, id := range e.Partition.Replicas {
			if img.Serves(e.Partition, id) {
				s.ask(id, e, &Log{Epoch: -1, End: math.MaxInt64})
			}
		}
	}
	a.Ask(ctx, s)
	return s
}
