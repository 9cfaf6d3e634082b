package sim

import (
	"fmt"
	"time"

	"millrace/broker/api/route"
	"millrace/broker/coordinator"
	"millrace/broker/coordinator/group"
	"millrace/broker/coordinator/txn"
	"millrace/broker/replica"
	"millrace/broker/request/topicname"
	"millrace/engine/batch"
	sequence "millrace/engine/producer"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// txnClient is a transactional producer. It does one thing after the other, as its partitions and its coordinator let it.
type txnClient struct {
	*requests
	t       *txnWorld
	number  int
	id      string // transactional id
	newer   bool   // it speaks the newer protocol
	pages   []*partLedger
	stopped bool
	rests   bool // it is stopped, and has finished its last transaction

	producer int64 // -1: it has none
	epoch    int16
	next     map[*partLedger]int32 // sequences
	batches  int64                 // made so far
	x        *transaction
}

// transaction is one try to write several batches together.
type transaction struct {
	client  *txnClient
	batches []*txnBatch
	offset  int64 // that it commits for the client's group: what it has read of the group's input; 0: none
	kept    bool  // the group has it
	commit  bool  // the client has asked for it
	told    told
}

func (x *transaction) String() string {
	s := fmt.Sprintf("of client %d (%s), asked to commit: %t, told %d:", x.client.number, x.client.id, x.commit, x.told)
	for _, b := range x.batches {
		s += fmt.Sprintf(" %d for %s by %d/%d", b.id, b.page, b.h.ProducerID, b.h.ProducerEpoch)
	}
	return s
}

// told is what a client knows of a transaction's end.
type told uint8

const (
	toldNothing told = iota
	toldCommitted
	toldAborted
)

type txnBatch struct {
	page  *partLedger
	id    int64
	input int64 // the record of the group's input that it is made from, -1: none
	raw   []byte
	h     batch.Header
	acked bool
	base  int64
	epoch int32 // of the leader that acknowledged it
}

// run does the next thing.
func (c *txnClient) run() {
	switch {
	case c.x == nil && c.stopped:
		c.rests = true
	case c.producer < 0:
		c.init()
	case c.x == nil:
		c.begin()
	default:
		c.write()
	}
}

// later goes on after a pause.
func (c *txnClient) later(f func()) { c.w.after(c.w.between(5*ms, 80*ms), f) }

// coordinate asks the coordinator.
func (c *txnClient) coordinate(step txnStep, codeIn func(kmsg.Response) int16, then func(int16)) {
	c.request(c.t.state, func(n *node, answer func(int16)) {
		runAt(n.coordinator, step, func(r kmsg.Response, code int16) {
			if code == codeNone {
				code = codeIn(r)
			}
			answer(code)
		})
	}, then)
}

// init gets a producer id and epoch. What was under way is lost.
func (c *txnClient) init() {
	c.x = nil
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID, req.TransactionTimeoutMillis = &c.id, 5000
	req.ProducerID, req.ProducerEpoch = -1, -1
	var r *kmsg.InitProducerIDResponse
	c.coordinate(func(now time.Time, s *txn.Machine, token any) coordinator.Effects {
		return s.InitProducerID(now, token, 5, req)
	},
		func(answer kmsg.Response) int16 { r = answer.(*kmsg.InitProducerIDResponse); return r.ErrorCode },
		func(code int16) {
			if code == codeNone {
				c.be(r.ProducerID, r.ProducerEpoch)
				if h := c.t.holders[c.id]; !h.outranks(r.ProducerID, r.ProducerEpoch) {
					c.t.holders[c.id] = holder{r.ProducerID, r.ProducerEpoch, c.w.now}
				}
			}
			c.later(c.run)
		})
}

// be takes an identity. A new epoch begins with sequence 0 everywhere.
func (c *txnClient) be(producer int64, epoch int16) {
	if producer != c.producer || epoch != c.epoch {
		c.next = map[*partLedger]int32{}
	}
	c.producer, c.epoch = producer, epoch
}

// begin plans a transaction over some partitions. Half of them have an input, from where the client's group stands.
func (c *txnClient) begin() {
	if !c.w.plan.lingering && c.w.chance(50) {
		c.plan(-1)
		return
	}
	t := kmsg.NewOffsetFetchRequestTopic()
	t.Topic, t.Partitions = "input", []int32{0}
	req := kmsg.NewPtrOffsetFetchRequest()
	req.Group, req.RequireStable, req.Topics = c.group(), c.w.plan.missing != stableOffsets, append(req.Topics, t)
	at := int64(0)
	c.request(c.t.offsets, func(n *node, answer func(int16)) {
		runAt(n.groups, func(now time.Time, s *group.Machine, token any) coordinator.Effects {
			return s.OffsetFetch(now, token, group.Client{}, 7, req)
		}, func(r kmsg.Response, code int16) {
			if code == codeNone {
				p := r.(*kmsg.OffsetFetchResponse).Topics[0].Partitions[0]
				at, code = max(p.Offset, 0), p.ErrorCode
				c.w.tracef("node %d tells client %d (%s) the offset %d: %d", n.id, c.number, c.id, at, code)
			}
			answer(code)
		})
	}, func(code int16) {
		if code != codeNone {
			c.later(c.run)
			return
		}
		c.plan(at)
	})
}

// plan makes the batches of a transaction: one for each of some records of the input from an offset on, if there is one, and others.
func (c *txnClient) plan(input int64) {
	c.x = &transaction{client: c}
	c.t.all = append(c.t.all, c.x)
	if input >= 0 {
		c.x.offset = input + 1 + c.w.rng.Int64N(3)
		for ; input < c.x.offset; input++ {
			b := c.make(c.pages[c.w.rng.IntN(len(c.pages))])
			b.input = input
			c.x.batches = append(c.x.batches, b)
		}
	}
	for _, i := range c.w.rng.Perm(len(c.pages))[:1+c.w.rng.IntN(len(c.pages))] {
		for range 1 + c.w.rng.IntN(2) {
			c.x.batches = append(c.x.batches, c.make(c.pages[i]))
		}
	}
	if c.newer {
		c.write()
		return
	}
	c.add()
}

func (c *txnClient) make(p *partLedger) *txnBatch {
	c.batches++
	x := &txnBatch{page: p, input: -1, id: batchID(int64(p.number*10+5+c.number), c.batches)}
	b := c.w.newBatch()
	b.SetProducer(c.producer, c.epoch, c.next[p])
	b.SetTransactional()
	b.Append(x.id, []byte{1}, make([]byte, 30), nil)
	c.next[p]++
	x.raw = b.Build()
	x.h, _ = batch.ParseHeader(x.raw)
	return x
}

// add names the partitions, as clients of the older protocol do.
func (c *txnClient) add() {
	req := kmsg.NewPtrAddPartitionsToTxnRequest()
	req.TransactionalID, req.ProducerID, req.ProducerEpoch = c.id, c.producer, c.epoch
	for _, b := range c.x.batches {
		t := kmsg.NewAddPartitionsToTxnRequestTopic()
		t.Topic, t.Partitions = b.page.id.topic, []int32{b.page.id.index}
		req.Topics = append(req.Topics, t)
	}
	c.coordinate(func(now time.Time, s *txn.Machine, token any) coordinator.Effects {
		return s.AddPartitionsToTxn(now, token, 3, req)
	},
		func(r kmsg.Response) int16 {
			return r.(*kmsg.AddPartitionsToTxnResponse).Topics[0].Partitions[0].ErrorCode
		},
		func(code int16) { c.after(code, c.addOffsets, c.add) })
}

// group is that of the transactional id: a client that fences another one continues its work.
func (c *txnClient) group() string { return "group-" + c.id }

// addOffsets names the partition of the client's group.
func (c *txnClient) addOffsets() {
	if c.x.offset == 0 {
		c.write()
		return
	}
	req := kmsg.NewPtrAddOffsetsToTxnRequest()
	req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Group = c.id, c.producer, c.epoch, c.group()
	c.coordinate(func(now time.Time, s *txn.Machine, token any) coordinator.Effects {
		return s.AddOffsetsToTxn(now, token, 3, req, txn.Partition{Topic: topicname.Offsets})
	}, func(r kmsg.Response) int16 { return r.(*kmsg.AddOffsetsToTxnResponse).ErrorCode },
		func(code int16) { c.after(code, c.write, c.addOffsets) })
}

// commitOffset commits an offset with the transaction.
func (c *txnClient) commitOffset() {
	version := int16(3)
	if c.newer {
		version = 5
	}
	req := kmsg.NewPtrTxnOffsetCommitRequest()
	req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Group, req.Generation = c.id, c.producer, c.epoch, c.group(), -1
	p := kmsg.NewTxnOffsetCommitRequestTopicPartition()
	p.Offset = c.x.offset
	t := kmsg.NewTxnOffsetCommitRequestTopic()
	t.Topic, t.Partitions = "input", append(t.Partitions, p)
	req.Topics = append(req.Topics, t)
	sent, x := c.w.now, c.x
	c.request(c.t.offsets, func(n *node, answer func(int16)) {
		// Under the older protocol, no broker can tell a late request from one of a later transaction in the same epoch.
		if !c.newer && c.x != x && c.x != nil && c.x.offset > 0 && c.epoch == req.ProducerEpoch {
			c.w.tracef("the late offset %d of client %d (%s) vanishes", p.Offset, c.number, c.id)
			return
		}
		n.commitOffset(version, req, answer)
	}, func(code int16) {
		c.w.tracef("client %d (%s, %d/%d) asked to commit the offset %d: %d", c.number, c.id, c.producer, c.epoch, c.x.offset, code)
		if c.x.kept = code == codeNone; c.x.kept {
			c.accepted("offset", sent)
		}
		c.after(code, c.write, c.commitOffset)
	})
}

// after goes on, tries again, gives the transaction up, or begins with a new epoch.
func (c *txnClient) after(code int16, on, again func()) {
	switch code {
	case codeNone:
		on()
	case codeInvalidEpoch, codeInvalidProducer, codeFenced:
		c.producer = -1
		c.later(c.run)
	case codeAbortable, codeInvalidState, codeOutOfOrder:
		c.end(false)
	default:
		c.later(again)
	}
}

// accepted is called when something that the client sent at a time was done: it must not have been fenced by then.
func (c *txnClient) accepted(what string, sent time.Duration) {
	if h := c.t.holders[c.id]; h.at < sent && h.outranks(c.producer, c.epoch) {
		c.w.fail("client %d (%s, %d/%d) was fenced by %d/%d, and told that its %s is done", c.number, c.id, c.producer, c.epoch, h.producer, h.epoch, what)
	}
}

// write sends the first batch that is not acknowledged.
func (c *txnClient) write() {
	for _, b := range c.x.batches {
		if b.acked {
			continue
		}
		sent, conn := c.w.now, c.lines.to(c.believes(b.page).leader)
		c.request(b.page, func(n *node, answer func(int16)) { conn.deliver(n, nil, c.callOf(b, answer)) }, func(code int16) {
			if code == codeNone {
				c.accepted("batch", sent)
				b.acked = true
				c.w.ledger.acknowledged(b.page, b.base, entry{b.id, 1}, b.epoch)
			}
			if code == codeNoAnswer && c.w.chance(30) {
				c.end(false) // the batch may still arrive
				return
			}
			c.after(code, c.write, c.write)
		})
		return
	}
	if c.x.offset > 0 && !c.x.kept {
		c.commitOffset()
		return
	}
	if c.w.plan.lingering {
		c.w.after(c.w.between(0, 500*ms), func() { c.end(c.w.chance(50)) })
		return
	}
	c.end(c.w.chance(75))
}

// callOf returns the request for a batch.
func (c *txnClient) callOf(b *txnBatch, answer func(int16)) *produceCall {
	version := int16(route.AbortableProduce)
	if c.newer {
		version = route.NewerProduce
	}
	call := callFor(b.page, version, b.raw, func(r produced) {
		if r.code == codeNone {
			b.base, b.epoch = r.base, r.epoch
		}
		answer(r.code)
	})
	call.transactionalID = c.id
	call.appending = func(p *replica.Partition, confirmed *sequence.Transaction) func() {
		return b.watchAdmission(c.w, p, confirmed)
	}
	return call
}

// end asks for the end of the transaction until the coordinator has an answer.
func (c *txnClient) end(commit bool) {
	c.x.commit = c.x.commit || commit
	version := int16(3)
	if c.newer {
		version = 5
	}
	req := kmsg.NewPtrEndTxnRequest()
	req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Commit = c.id, c.producer, c.epoch, commit
	var r *kmsg.EndTxnResponse
	sent := c.w.now
	c.coordinate(func(now time.Time, s *txn.Machine, token any) coordinator.Effects {
		return s.EndTxn(now, token, version, req)
	},
		func(answer kmsg.Response) int16 { r = answer.(*kmsg.EndTxnResponse); return r.ErrorCode },
		func(code int16) {
			c.w.tracef("client %d (%s, %d/%d) asked to end its transaction, commit %t: %d", c.number, c.id, c.producer, c.epoch, commit, code)
			// Under the older protocol a request that is late ends the next transaction (KAFKA-17754): this client does not begin one then.
			late := code == codeNoAnswer && !c.newer
			switch {
			case code == codeNone:
				c.accepted("transaction", sent)
				c.ended(commit, r)
			case late, code == codeInvalidEpoch, code == codeInvalidProducer, code == codeFenced, code == codeInvalidState:
				c.producer = -1 // the outcome is not known
			default:
				c.later(func() { c.end(commit) })
				return
			}
			c.later(c.run)
		})
}

func (c *txnClient) ended(commit bool, r *kmsg.EndTxnResponse) {
	c.x.told = toldAborted
	if commit {
		c.x.told = toldCommitted
	}
	resolved := true
	for _, b := range c.x.batches {
		resolved = resolved && b.acked
	}
	c.x = nil
	switch {
	case c.newer:
		c.be(r.ProducerID, r.ProducerEpoch)
	case !resolved:
		c.producer = -1 // which sequence comes next is not known (KIP-360)
	}
}
