package sim

import (
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"millrace/broker/coordinator"
	"millrace/broker/coordinator/group"
	"millrace/broker/coordinator/recordlog"
	"millrace/broker/coordinator/txn"
	"millrace/broker/protocol/errcode"
	"millrace/broker/replica"
	"millrace/broker/request/topicname"
	"millrace/engine/batch"
	sequence "millrace/engine/producer"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Transactions: the coordinators, which run in the nodes that lead their partition. Their messages to and from the leaders
// of other partitions are those of package route.

// Error codes that the broker gives for them.
const (
	codeNone               int16 = 0
	codeNoAnswer           int16 = -2 // there was none in time
	codeNotLeader          int16 = 6
	codeLoading            int16 = 14
	codeNotAvailable       int16 = 15
	codeNotCoordinator     int16 = 16
	codeUnknownMember      int16 = 25
	codeOutOfOrder         int16 = 45
	codeInvalidEpoch       int16 = 47
	codeInvalidState       int16 = 48
	codeInvalidProducer    int16 = 49
	codeFenced             int16 = 90
	codeFencedMember       int16 = 110
	codeUnreleasedInstance int16 = 111
	codeAbortable          int16 = 120
	codeNoSession          int16 = 122
	codeSessionEpoch       int16 = 123
)

// missingRule is a rule of transactions that the simulation itself leaves out, in place of the product, for a negative control.
type missingRule uint8

const (
	_                 missingRule = iota // none
	committedOutcomes                    // coordinators answer and send markers before the outcome is committed
	stableOffsets                        // offsets are shown although a transaction is about to replace them
)

// hastyLog is the log of a coordinator to which everything seems committed at once.
type hastyLog struct{ coordinator.Log }

// Committed implements coordinator.Log.
func (l hastyLog) Committed() int64 { return l.End() }

// WaitFor implements coordinator.Log.
func (l hastyLog) WaitFor(int64, coordinator.Waiter) (bool, error) { return true, nil }

// txnWorld is what a run has of transactions.
type txnWorld struct {
	w       *world
	state   *partLedger // the partition of all transactional ids
	offsets *partLedger // and of all groups
	clients []*txnClient
	readers []*committedReader
	all     []*transaction
	ids     int64 // producer ids given out
	marked  map[marked]bool
	holders map[string]holder // by transactional id
}

// holder is the newest producer that a transactional id was given to, and when its client heard of that.
type holder struct {
	producer int64
	epoch    int16
	at       time.Duration
}

func (h *holder) outranks(producer int64, epoch int16) bool {
	return h.producer > producer || h.producer == producer && h.epoch > epoch
}

// marked is a transaction that has its marker in a partition.
type marked struct {
	page *partLedger
	sequence.Transaction
}

// transact sets transactional clients to work.
func (w *world) transact() {
	t := &txnWorld{w: w, ids: 1 << 30, marked: map[marked]bool{}, holders: map[string]holder{}}
	w.txns = t
	pages := slices.Clone(w.ledger.order)
	for _, name := range []string{topicname.TransactionState, topicname.Offsets} {
		w.create(&topicPlan{name: name, partitions: 1, rf: 3, minISR: 2, internal: true})
	}
	t.state, t.offsets = w.ledger.named(topicname.TransactionState, 0), w.ledger.named(topicname.Offsets, 0)
	for i := range 3 {
		c := &txnClient{requests: newRequests(w), t: t, number: i, id: fmt.Sprint("id-", i%2), newer: w.chance(60) && !w.plan.older, pages: pages, producer: -1}
		t.clients = append(t.clients, c) // the first and the last one have the same id, and fence each other
		w.after(w.between(0, time.Second), c.run)
	}
	for _, p := range pages {
		r := &committedReader{w: w, p: p, got: map[int64]bool{}}
		t.readers = append(t.readers, r)
		w.every(w.between(40*ms, 150*ms), r.poll)
	}
}

// coordinates begins a coordinator when the node leads the partition of its log.
func (n *node) coordinates(p *replica.Partition) {
	switch p.Topic {
	case topicname.TransactionState:
		n.coordinateTransactions(p)
	case topicname.Offsets:
		n.coordinateGroups(p)
	}
}

func (n *node) coordinateTransactions(p *replica.Partition) {
	epoch, _ := p.LeaderEpoch()
	var c *coordinator.Runner[*txn.Machine]
	cfg := txn.Config{
		MaxTimeout: time.Hour, IDExpiration: time.Hour, ExpiryInterval: time.Hour, CoordinatorEpoch: epoch,
		NewProducerID: func() (int64, bool) { n.w.txns.ids++; return n.w.txns.ids, true },
		TrustsClock:   func() bool { return true }, Outdated: func(int32) bool { return false },
	}
	var log coordinator.Log = recordlog.New(p, 8<<10, n.w.wall)
	if n.w.plan.missing == committedOutcomes {
		log = hastyLog{log}
	}
	c = coordinator.New(log, coordinator.Options[*txn.Machine]{
		New: func() *txn.Machine { return txn.NewMachine(cfg) }, Now: n.w.wall, Code: func(error) int16 { return codeNotCoordinator },
		Go: func(load func()) { n.after(n.w.between(0, 100*ms), load) },
		Call: func(call any) {
			if m, ok := call.(*txn.Markers); ok {
				n.after(0, func() { n.sendMarkers(c, m) })
			}
		},
		Logger: slog.New(slog.DiscardHandler),
	})
	n.coordinator = c
	c.Start()
}

func (n *node) resigns(p *replica.Partition) {
	if n.shares != nil {
		n.shares.Resign(p)
	}
	if p.Topic == topicname.TransactionState && n.coordinator != nil {
		n.coordinator.Stop()
		n.coordinator = nil
	}
	if p.Topic == topicname.Offsets && n.groups != nil {
		n.groups.Stop()
		n.groups = nil
	}
}

type txnStep func(now time.Time, s *txn.Machine, token any) coordinator.Effects

// runAt runs a request at a coordinator; nil: it is not here.
func runAt[M coordinator.Machine](c *coordinator.Runner[M], step func(now time.Time, m M, token any) coordinator.Effects, answer func(r kmsg.Response, code int16)) {
	if c == nil {
		answer(nil, codeNotCoordinator)
		return
	}
	token := coordinator.ReplyTo(func(r kmsg.Response) { answer(r, codeNone) })
	if code := c.Run(func(now time.Time, m M) coordinator.Effects { return step(now, m, token) }); code != codeNone {
		answer(nil, code)
	}
}

// commitOffset takes an offset that a transaction commits.
func (n *node) commitOffset(version int16, req *kmsg.TxnOffsetCommitRequest, answer func(int16)) {
	if n.groups == nil {
		answer(codeNotCoordinator)
		return
	}
	to := coordinator.ReplyTo(func(r kmsg.Response) { answer(r.(*kmsg.TxnOffsetCommitResponse).Topics[0].Partitions[0].ErrorCode) })
	n.router.CommitOffsets(n.groups, version, req, to, answer)
}

// watchAdmission implements produceCall.appending: no partition may begin a transaction whose marker it has. A leader that was
// replaced, and does not know yet, will have to give the batch up.
func (b *txnBatch) watchAdmission(w *world, p *replica.Partition, confirmed *sequence.Transaction) (appended func()) {
	epoch, _ := p.LeaderEpoch()
	ended := confirmed != nil && epoch == w.ledger.image(b.page).LeaderEpoch && w.txns.marked[marked{b.page, *confirmed}]
	end := p.Log().AppendedEnd()
	return func() {
		if ended && p.Log().AppendedEnd() > end {
			w.fail("%s: the leader takes the first batch of %+v, whose marker is there", b.page, *confirmed)
		}
	}
}

// named finds a page by the name of its partition.
func (l *ledger) named(topic string, index int32) *partLedger {
	i := slices.IndexFunc(l.order, func(p *partLedger) bool { return p.id == partID{topic, index} })
	return l.order[i]
}

// committedReader reads one partition as a consumer with isolation.level=read_committed does, from any replica.
type committedReader struct {
	w        *world
	p        *partLedger
	position int64
	latest   int64          // the greatest last stable offset that a leader told
	void     int32          // unclean election up to which it was set back
	epoch    int32          // the newest leader epoch that it has heard of
	got      map[int64]bool // ids of batches
}

func (r *committedReader) poll() {
	n := r.w.nodes[r.w.rng.IntN(len(r.w.nodes))]
	if !n.awake() || n.set == nil || n.replica(r.p) == nil {
		return
	}
	r.readFrom(n)
}

// readFrom fetches until the node has no more records at hand. It reports whether the reader is at the last stable offset.
func (r *committedReader) readFrom(n *node) (atEnd bool) {
	p := n.replica(r.p)
	if u := r.w.ledger.image(r.p).LossEpoch(); u > r.void {
		r.void, r.position, r.latest, r.got = u, 0, 0, map[int64]bool{}
	}
	epoch, _ := p.LeaderEpoch()
	if r.w.ledger.void(r.p, epoch) {
		return false
	}
	for {
		got := n.fetchNow(fetchCall{p: r.p, offset: r.position, epoch: max(r.epoch, epoch), committed: true})
		if got.ErrorCode == errcode.OffsetOutOfRange && r.position < got.LogStartOffset {
			r.position = got.LogStartOffset
			continue
		}
		if got.ErrorCode != errcode.None {
			return false
		}
		if r.epoch = epoch; p.CheckLatest() == nil {
			if got.LastStableOffset < r.latest {
				r.w.fail("%s: node %d says that the last stable offset is %d; a client has seen %d", r.p, n.id, got.LastStableOffset, r.latest)
			}
			r.latest = got.LastStableOffset
		}
		for _, b := range got.batches {
			if r.position = b.NextOffset(); !b.IsControl() && !b.aborted {
				r.got[b.BaseTimestamp] = true
			}
		}
		if atEnd = r.position >= got.LastStableOffset; atEnd || len(got.batches) == 0 {
			return atEnd
		}
	}
}

// finish waits until the transactional clients have made progress after healing and rest, and holds every transaction to what was promised.
func (t *txnWorld) finish() {
	w := t.w
	t.clients[2].stopped = true // it would fence the first one for ever
	healed := len(t.all)
	progress := func(c *txnClient) bool {
		return slices.ContainsFunc(t.all[healed:], func(x *transaction) bool { return x.client == c && x.told == toldCommitted })
	}
	if !w.recovers(60*time.Second, func() bool { return progress(t.clients[0]) && progress(t.clients[1]) }) {
		w.stuck("transactions make no progress after healing: %+v %+v %s", *t.clients[0], *t.clients[1], w.describe())
	}
	for _, c := range t.clients {
		if c.stopped = true; c.x != nil && !slices.ContainsFunc(c.x.batches, func(b *txnBatch) bool { return b.acked }) {
			w.stats.unwritten++
		}
	}
	for _, p := range w.producers {
		p.stopped = true
	}
	if w.stats.unclean > 0 {
		return // what it took is gone in some partitions only
	}
	// The logs do not show a transaction that has yet to write its first batch, and time passes while check reads them.
	for _, c := range t.clients {
		if !w.recovers(60*time.Second, func() bool { return c.rests }) {
			w.stuck("a transaction hangs: its client does not finish: %+v %s", *c, w.describe())
		}
	}
	stuck := func() *partLedger {
		for _, p := range w.ledger.order {
			leader := w.node(w.ledger.image(p).Leader)
			if x := leader.replica(p); x == nil || x.LastStableOffset() != x.Log().AppendedEnd() {
				return p
			}
		}
		return nil
	}
	if !w.recovers(60*time.Second, func() bool { return stuck() == nil }) {
		p := stuck()
		log := w.node(w.ledger.image(p).Leader).replica(p).Log()
		w.stuck("%s: a transaction hangs: the last stable offset stays at %d of %d; producers %+v", p, log.LastStableOffset(log.AppendedEnd()), log.AppendedEnd(), log.Producers())
	}
	t.check()
}

// check compares the outcome of all transactions in all partitions with what clients were told and consumers have read.
func (t *txnWorld) check() {
	w := t.w
	committed := map[int64]bool{} // by batch; false: aborted
	if w.tiers != nil {
		w.tiers.widenCaches()
	}
	for _, r := range t.readers {
		var leader *node
		// Readers that change their node with each request leave chunks in the small caches of the store, which frees them only after seconds.
		for atEnd := false; !atEnd; {
			before := r.position
			if !w.recovers(30*time.Second, func() bool {
				leader = w.node(w.ledger.image(r.p).Leader)
				atEnd = r.readFrom(leader)
				return atEnd || r.position > before
			}) {
				w.stuck("%s: a reader of committed records stays at offset %d: %s", r.p, r.position, w.describe())
			}
		}
		here := fatesIn(w.ledger.bytes(leader.replica(r.p).Log(), leader.replica(r.p).Log().LogStartOffset(), leader.replica(r.p).Log().AppendedEnd()))
		maps.Copy(committed, here)
		for id, ok := range here {
			if r.got[id] != ok {
				w.fail("%s: batch %d: committed is %t, a reader of committed records got it: %t", r.p, id, ok, r.got[id])
			}
		}
	}
	outputs := map[string]map[int64]int{} // of each group, by input
	for _, x := range t.all {
		there, aborted := 0, 0
		for _, b := range x.batches {
			if ok, known := committed[b.id]; ok {
				there++
				if b.input >= 0 {
					id := x.client.group()
					if outputs[id] == nil {
						outputs[id] = map[int64]int{}
					}
					outputs[id][b.input]++
				}
			} else if known {
				aborted++
			}
		}
		switch {
		case there > 0 && there < len(x.batches):
			w.fail("transaction %s is torn: %d of %d batches are committed, %d aborted", x, there, len(x.batches), aborted)
		case x.told == toldCommitted && there == 0:
			w.fail("transaction %s was committed, and is gone", x)
		case (x.told == toldAborted || !x.commit) && there > 0:
			w.fail("transaction %s was not to be committed, and is there", x)
		}
		if x.told == toldCommitted {
			w.stats.transactions++
		}
	}
	t.checkOutputs(outputs)
}

// checkOutputs looks for one committed output of each input below the offset of its group, and none behind it.
func (t *txnWorld) checkOutputs(outputs map[string]map[int64]int) {
	w := t.w
	offsets := map[string]int64{}
	if !w.recovers(10*time.Second, func() bool {
		n, loaded := w.node(w.ledger.image(t.offsets).Leader), false
		if n.groups != nil {
			n.groups.View(func(s *group.Machine) {
				loaded = true
				s.Committed(func(group, _ string, _ int32, offset int64) { offsets[group] = offset })
			})
		}
		return loaded
	}) {
		w.stuck("the coordinator of groups is not loaded: %s", w.describe())
	}
	for _, c := range t.clients {
		of, end := outputs[c.group()], offsets[c.group()]
		for input := range end {
			if of[input] != 1 {
				w.fail("input %d of %s has %d committed outputs; its offset is %d", input, c.group(), of[input], end)
			}
		}
		w.stats.outputs += len(of)
		if len(of) > int(end) {
			w.fail("%s has outputs of %d inputs, and its offset is %d", c.group(), len(of), end)
		}
	}
}

// checkProducers compares what the replicas remember of producers: they have built it from copies of the leader's log.
func (t *txnWorld) checkProducers() {
	remembered := func(rp *replica.Partition) []sequence.Entry {
		all := rp.Log().Producers()
		for i := range all {
			all[i].LastTimestamp = 0 // after a truncation it is that of the first batch that is gone
		}
		return all
	}
	for _, p := range t.w.ledger.order {
		rp := t.w.ledger.image(p)
		want := remembered(t.w.node(rp.Leader).replica(p))
		for _, id := range rp.Replicas {
			if has := remembered(t.w.node(id).replica(p)); !slices.Equal(has, want) {
				t.w.fail("%s: node %d remembers producers %+v, the leader %d %+v", p, id, has, rp.Leader, want)
			}
		}
	}
}

// fatesIn says of each data batch of a log whether it is committed.
func fatesIn(b []byte) map[int64]bool {
	fates, open := map[int64]bool{}, map[int64][]int64{}
	for len(b) > 0 {
		h, _ := batch.ParseHeader(b)
		switch {
		case h.IsControl():
			kind, _, _ := batch.ParseMarker(b[:h.Size()])
			for _, id := range open[h.ProducerID] {
				fates[id] = kind == batch.Commit
			}
			delete(open, h.ProducerID)
		case h.IsTransactional():
			open[h.ProducerID] = append(open[h.ProducerID], h.BaseTimestamp)
			fates[h.BaseTimestamp] = false
		default:
			fates[h.BaseTimestamp] = true
		}
		b = b[h.Size():]
	}
	return fates
}
