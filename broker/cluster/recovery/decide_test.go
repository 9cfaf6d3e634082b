package recovery

import (
	"slices"
	"testing"

	"millrace/internal/testkit/testimage"
	"millrace/raft/metadata"
)

// other describes node 2 or 3 in a row of the table. The zero value is an eligible replica that serves, with 100 records.
type other struct {
	more                                int64 // records beyond the candidate's 100
	silent, outside, inDoubt, committed bool
	fenced, starting, follows, removed  bool // follows: it has not heard of the recovery, and may follow an earlier leader
	late                                bool // it serves, and has not responded in time
	newer                               bool // its further records are of a newer epoch
}

var (
	down    = other{silent: true}
	doubted = other{inDoubt: true}
)

// TestDecide is the table of docs/internals/recovery.md. Node 1 is the candidate.
func TestDecide(t *testing.T) {
	const lagged = 101 // a Flushed beyond the candidate's log
	for _, row := range []struct {
		name              string
		inDoubt, verified bool
		two, three        other
		flushed           int64
		level             uint16
		urgency           Urgency

		want   metadata.Action
		broker int32
		nodes  []int32
	}{
		{name: "the candidate has not crashed", verified: true, two: down, three: down, want: metadata.Lead, broker: 1},
		{name: "a witness has as much", three: down, want: metadata.Lead, broker: 1},
		{name: "a witness has more", two: other{more: 5}, three: down, want: metadata.ElectAnother, broker: 2},
		{name: "the greatest log wins", two: other{more: 5}, three: other{more: 6, outside: true}, want: metadata.ElectAnother, broker: 3},
		{name: "also with a newer epoch", three: other{more: 6, outside: true, newer: true}, want: metadata.ElectAnother, broker: 3},
		{name: "but not over a witness with more", two: other{more: 5}, three: other{more: 6, outside: true, newer: true}, want: metadata.ElectAnother, broker: 2},
		{
			name: "whatever it knows to be committed", two: other{more: 5}, three: other{more: 2, outside: true, newer: true, committed: true},
			want: metadata.ElectAnother, broker: 2,
		},
		{
			name: "nor while that witness is fenced", two: other{more: 5, fenced: true}, three: other{more: 6, outside: true, newer: true},
			want: metadata.WaitForWitness, broker: 1, nodes: []int32{2},
		},
		{
			name: "nor by an accepted loss", inDoubt: true, two: other{more: 5, inDoubt: true}, three: other{more: 6, outside: true, newer: true},
			want: metadata.ElectAnother, broker: 2,
		},
		{
			name: "below the level, that witness leads", inDoubt: true, two: other{more: 5, inDoubt: true}, three: other{more: 6, outside: true, newer: true},
			level: metadata.RecoveryLevel - 1, want: metadata.AcceptLoss, broker: 2,
		},
		{name: "between witnesses the epoch decides", two: other{more: 5}, three: other{more: 2, newer: true}, want: metadata.ElectAnother, broker: 3},
		{name: "no witness responds", two: down, three: down, want: metadata.WaitForWitness, broker: 1, nodes: []int32{2, 3}},
		{name: "a replica outside the ELR is no witness", two: down, three: other{outside: true}, want: metadata.WaitForWitness, broker: 1, nodes: []int32{2}},
		{name: "nor is a process that has not registered", two: other{starting: true}, three: down, want: metadata.WaitForWitness, broker: 1, nodes: []int32{2, 3}},
		{name: "the patience ends", two: down, three: down, urgency: Overdue, want: metadata.Lead, broker: 1, nodes: []int32{2, 3}},
		{name: "the witnesses were removed", two: other{silent: true, removed: true}, three: other{outside: true}, want: metadata.Lead, broker: 1, nodes: []int32{2}},

		{name: "the only member has what the others left with", two: other{silent: true, outside: true}, three: other{outside: true}, want: metadata.Lead, broker: 1},
		{
			name: "the only member lacks that", two: other{silent: true, outside: true}, three: other{outside: true}, flushed: lagged,
			want: metadata.WaitForWitness, broker: 1, nodes: []int32{2},
		},
		{
			name: "below the level, it waits for all replicas", two: other{silent: true, outside: true}, three: other{outside: true}, level: metadata.RecoveryLevel - 1,
			want: metadata.WaitForWitness, broker: 1, nodes: []int32{2},
		},

		{name: "a fenced node has more", two: other{more: 5, fenced: true}, want: metadata.WaitForWitness, broker: 1, nodes: []int32{2}},
		{name: "an earlier leader may truncate the greatest log", two: other{more: 5, follows: true}, want: metadata.WaitForWitness, broker: 1, nodes: []int32{2}},
		{
			name: "a fenced node has committed records", two: other{more: 5, fenced: true, committed: true}, urgency: Overdue,
			want: metadata.WaitForCommitted, broker: 1, nodes: []int32{2},
		},
		{
			name: "and the topic allows unclean elections", two: other{more: 5, fenced: true, committed: true}, urgency: Unclean,
			want: metadata.ElectUncleanly, broker: 1, nodes: []int32{2},
		},

		{name: "a witness is not in doubt", inDoubt: true, three: down, want: metadata.Lead, broker: 1},
		{name: "the candidate is not in doubt", two: doubted, three: down, want: metadata.Lead, broker: 1},
		{name: "all are in doubt", inDoubt: true, two: doubted, three: other{inDoubt: true, more: 5}, want: metadata.AcceptLoss, broker: 3},
		{name: "one is missing", inDoubt: true, two: doubted, three: down, urgency: Overdue, want: metadata.WaitForCached, broker: 1, nodes: []int32{3}},
		{
			name: "the one that is not in doubt has more, and is fenced", inDoubt: true, two: doubted, three: other{more: 5, fenced: true}, urgency: Overdue,
			want: metadata.WaitForCached, broker: 1, nodes: []int32{3},
		},
		{name: "the missing one was removed", inDoubt: true, two: doubted, three: other{silent: true, removed: true}, want: metadata.AcceptLoss, broker: 1, nodes: []int32{3}},
		{name: "the missing one had left before", inDoubt: true, two: doubted, three: other{silent: true, outside: true}, want: metadata.AcceptLoss, broker: 1},
		{
			name: "it had left with more, and stays away", inDoubt: true, two: doubted, three: other{silent: true, outside: true}, flushed: lagged, urgency: Overdue,
			want: metadata.ElectUncleanly, broker: 1, nodes: []int32{3},
		},

		{
			name: "an operator ends the wait for cached records", inDoubt: true, two: other{inDoubt: true, more: 5}, three: down, urgency: CommandedForCaching,
			want: metadata.AcceptLoss, broker: 2, nodes: []int32{3},
		},
		{
			name: "also for a node that responds and is fenced", inDoubt: true, two: doubted, three: other{more: 5, fenced: true, committed: true}, urgency: CommandedForCaching,
			want: metadata.AcceptLoss, broker: 1, nodes: []int32{3},
		},
		{
			name: "beside a replica that was out of sync, that is unclean", inDoubt: true, two: other{outside: true, more: 5}, three: down, urgency: Commanded,
			want: metadata.ElectUncleanly, broker: 2, nodes: []int32{3},
		},
		{
			name: "but not while a running node is late", inDoubt: true, two: other{late: true}, three: down, urgency: CommandedForCaching,
			want: metadata.WaitForCached, broker: 1, nodes: []int32{2, 3},
		},
		{name: "an operator leaves a flushed log waiting", two: down, three: down, urgency: Commanded, want: metadata.WaitForWitness, broker: 1, nodes: []int32{2, 3}},
	} {
		m := testimage.New(t)
		img := *m.Image
		if row.level != 0 {
			img.Level = row.level
		}
		p := &metadata.Partition{Replicas: []int32{1, 2, 3}, ELR: []int32{1}, Leader: metadata.NoLeader, LeaderEpoch: 5, Flushed: row.flushed, Recovery: &metadata.Recovery{Candidate: 1}}
		own := history{[]int64{1, 0}, 0, 90, 100}
		c := Case{Image: &img, Partition: p, Logs: []*Log{own.log(), row.two.describe(&img, p, 2), row.three.describe(&img, p, 3)}, Urgency: row.urgency, Verified: row.verified}
		if c.Logs[0].InDoubt = row.inDoubt; row.urgency <= Unclean {
			c.EpochEnds = own.ends
		}
		if got := Decide(&c); got.Action != row.want || got.Broker != row.broker || !slices.Equal(got.Nodes, row.nodes) {
			t.Errorf("%s: %+v, want action %d for node %d with %v", row.name, got, row.want, row.broker, row.nodes)
		}
	}
}

// TestDisputeEndsNoWait: node 2 disputes node 3, and all witnesses are in doubt. Node 4 is eligible and down.
func TestDisputeEndsNoWait(t *testing.T) {
	for _, level := range []uint16{metadata.RecoveryLevel - 1, metadata.MaxLevel} {
		img := *testimage.New(t).Image
		img.Level, img.Brokers[4] = level, img.Brokers[3]
		p := &metadata.Partition{Replicas: []int32{1, 2, 3, 4}, ELR: []int32{1}, Leader: metadata.NoLeader, LeaderEpoch: 5, Recovery: &metadata.Recovery{Candidate: 1}}
		own := history{[]int64{1, 0}, 0, 90, 100}
		logs := []*Log{own.log(), other{more: 5, inDoubt: true}.describe(&img, p, 2), other{more: 6, outside: true, newer: true}.describe(&img, p, 3), down.describe(&img, p, 4)}
		logs[0].InDoubt = true
		got := Decide(&Case{Image: &img, Partition: p, Logs: logs, Urgency: Overdue, EpochEnds: own.ends})
		if got.Action != metadata.WaitForCached || !slices.Equal(got.Nodes, []int32{4}) {
			t.Errorf("level %d: %+v", level, got)
		}
	}
}

// describe adds a node to the metadata of a row, and returns its log.
func (o other) describe(img *metadata.Image, p *metadata.Partition, id int32) *Log {
	if !o.outside {
		p.ELR = append(p.ELR, id)
	}
	b := *img.Brokers[id]
	b.Fenced, b.Draining = o.fenced || o.silent, o.removed
	img.Brokers[id] = &b
	img.Replicas[uint64(id)] = &metadata.Replica{ID: uint64(id), NodeID: id, Removed: o.removed}
	if o.silent || o.late {
		return nil
	}
	l := history{[]int64{1, 0}, 0, 90, 100 + o.more}.log()
	l.SharedEpoch, l.SharedEnd, l.InDoubt, l.starting = 1, l.End, o.inDoubt, o.starting
	if o.newer {
		l.Epoch, l.SharedEnd = 2, 100
	}
	if o.committed {
		l.HighWatermark = l.End
	}
	if !o.follows {
		l.LeaderEpoch = p.LeaderEpoch
	}
	return l
}

// TestUncleanElection: no eligible replica serves, and node 2 copies the partition again.
func TestUncleanElection(t *testing.T) {
	const withdrawn = -2
	at := func(epoch int32, end int64) *Log { return &Log{Intact: true, Epoch: epoch, End: end} }
	for name, c := range map[string]struct {
		logs    []*Log
		urgency Urgency
		want    int32
	}{
		"the epoch counts before the end":     {[]*Log{at(4, 1000), at(5, 10), at(5, 11)}, Unclean, 3},
		"no log is intact":                    {[]*Log{nil, {}, nil}, Commanded, metadata.NoBroker},
		"no log is known, and one is partial": {[]*Log{nil, nil, nil}, Unclean, withdrawn},
		"the partial copy is alone":           {[]*Log{nil, at(0, 20), nil}, Unclean, withdrawn},
		"an operator asks for it":             {[]*Log{nil, at(0, 20), nil}, Commanded, 2},
		"a complete replica has more":         {[]*Log{nil, at(0, 20), at(0, 90)}, Unclean, 3},
		"a complete replica has as much":      {[]*Log{nil, at(0, 90), at(0, 90)}, Unclean, 3},
		"a complete replica has less":         {[]*Log{nil, at(0, 90), at(0, 20)}, Unclean, withdrawn},
		"the former leader has lost it all":   {[]*Log{at(0, 0), at(0, 90), at(0, 20)}, Unclean, 2},
	} {
		p := &metadata.Partition{Replicas: []int32{1, 2, 3}, Leader: metadata.NoLeader, Refilling: []int32{2}}
		got := Decide(&Case{Image: testimage.New(t).Image, Partition: p, Logs: c.logs, Urgency: c.urgency})
		if got.Action.Waits() != (c.want == withdrawn) || !got.Action.Waits() && got.Broker != c.want {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

// TestManyVerdictsShareACommand at either level, and none of the commands is too large.
func TestManyVerdictsShareACommand(t *testing.T) {
	const partitions = 2*verdictsMax + 1
	m := testimage.New(t)
	m.Do(metadata.CreateTopics{Topics: []metadata.NewTopic{{Name: "t", ID: metadata.UUID{7}, Assignments: slices.Repeat([][]int32{{1, 2, 3}}, partitions)}}})
	var verdicts []metadata.Verdict
	for i := range int32(partitions) {
		verdicts = append(verdicts, metadata.Verdict{TopicID: metadata.UUID{7}, Partition: i, Action: metadata.Lead, Broker: 1, BrokerEpoch: m.Broker(1).Epoch})
	}
	for _, level := range []uint16{metadata.RecoveryLevel - 1, metadata.MaxLevel} {
		img := *m.Image
		img.Level = level
		proposals, applied := Proposals(&img, verdicts), 0
		for _, p := range proposals {
			_, r, err := img.Apply(img.Index+1, p.Command)
			if err != nil {
				t.Fatal(err)
			}
			applied += len(slices.DeleteFunc(r.Items, func(i metadata.ItemResult) bool { return i.Code != metadata.OK }))
		}
		if len(proposals) != 3 || applied != partitions {
			t.Errorf("level %d: %d commands apply %d verdicts", level, len(proposals), applied)
		}
	}
}
