package group

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/broker/monitor/lag"
	"millrace/tools/millrace/internal/permitted"
)

// hold is the part of the lag in one partition that lies behind an open transaction.
type hold struct {
	lag.Transaction
	stable, records int64
}

// addHolds marks the lines whose lag lies behind a transaction that has been open for lag.Brief. That needs the permission to read the
// topic. What cannot be learned is left out, because the lines are complete without it.
func addHolds(ctx context.Context, client *kgo.Client, groups map[string]describedGroup) {
	admin, lines := kadm.NewClient(client), map[topicPartition][]*groupLag{}
	var lagging kadm.TopicsSet
	for _, g := range groups {
		for i := range g.lines {
			if l := &g.lines[i]; orUnknown(l.lag) > 0 {
				at := l.unread().topicPartition
				lines[at] = append(lines[at], l)
				lagging.Add(at.topic, at.partition)
			}
		}
	}
	stable, _ := listedOffsets(ctx, admin.ListCommittedOffsets, lagging.Topics())
	heldOf := func(at topicPartition, l *groupLag) int64 {
		return lag.Held(orUnknown(l.lag), orUnknown(l.committed), offsetIn(stable, at.topic, at.partition), l.unread().end)
	}
	var held kadm.TopicsSet
	for at, same := range lines {
		if slices.ContainsFunc(same, func(l *groupLag) bool { return heldOf(at, l) > 0 }) {
			held.Add(at.topic, at.partition)
		}
	}
	for at, t := range lastingTransactions(ctx, client, held, stable) {
		for _, l := range lines[at] {
			if records := heldOf(at, l); records > 0 {
				l.hold = &hold{t, offsetIn(stable, at.topic, at.partition), records}
			}
		}
	}
}

// lastingTransactions returns the transactions at the last stable offsets of some partitions, without the brief ones.
func lastingTransactions(ctx context.Context, client *kgo.Client, held kadm.TopicsSet, stable kadm.ListedOffsets) map[topicPartition]lag.Transaction {
	if len(held) == 0 {
		return nil
	}
	admin, readable := kadm.NewClient(client), permitted.OnTopics(ctx, client, kmsg.ACLOperationRead, held.Topics()...)
	if maps.DeleteFunc(held, func(topic string, _ map[int32]struct{}) bool { return !readable[topic] }); len(held) == 0 {
		return nil
	}
	producers, _ := admin.DescribeProducers(ctx, held)
	open, ids := map[topicPartition]kadm.DescribedProducer{}, []int64{}
	producers.EachProducer(func(p kadm.DescribedProducer) {
		if start := p.CurrentTxnStartOffset; start >= 0 && start <= offsetIn(stable, p.Topic, p.Partition) {
			open[topicPartition{p.Topic, p.Partition}], ids = p, append(ids, p.ProducerID)
		}
	})
	if len(open) == 0 {
		return nil
	}
	running, _ := runningTransactions(ctx, admin, ids)
	// A transaction that has ended meanwhile must not pass for one that no coordinator knows.
	still, _ := listedOffsets(ctx, admin.ListCommittedOffsets, held.Topics())
	lasting, now := map[topicPartition]lag.Transaction{}, time.Now()
	for at, p := range open {
		t := lag.Transaction{ProducerID: p.ProducerID, Open: now.Sub(time.UnixMilli(p.LastTimestamp))}
		if x, named := running[p.ProducerID]; named {
			t.ID, t.Open = x.TxnID, now.Sub(time.UnixMilli(x.StartTimestamp))
		} else if p.LastTimestamp < 0 {
			continue // nothing tells its age
		}
		if t.Open >= lag.Brief && offsetIn(still, at.topic, at.partition) == offsetIn(stable, at.topic, at.partition) {
			lasting[at] = t
		}
	}
	return lasting
}

// holds sums up the holds of a group's lines by topic and transaction.
func (g *describedGroup) holds() (holds []lag.Hold) {
	for l := range g.partitions() {
		if l.hold == nil {
			continue
		}
		at := l.unread().topicPartition
		i := slices.IndexFunc(holds, func(h lag.Hold) bool { return h.Topic == at.topic && h.Transaction.ProducerID == l.hold.ProducerID })
		if i < 0 {
			i, holds = len(holds), append(holds, lag.Hold{Transaction: l.hold.Transaction, Topic: at.topic})
		}
		holds[i].Add(at.partition, l.hold.stable, l.hold.records)
	}
	return holds
}

// cells returns the held records, the transactional id and the producer id for JSON. h may be nil.
func (h *hold) cells() []any {
	switch {
	case h == nil:
		return []any{0, nil, nil}
	case h.ID == "":
		return []any{h.records, nil, h.ProducerID}
	}
	return []any{h.records, h.ID, h.ProducerID}
}
