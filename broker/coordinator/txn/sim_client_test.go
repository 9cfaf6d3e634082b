package txn

import (
	"fmt"
	"time"

	"millrace/broker/protocol/errcode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// simClient is a transactional producer. It sends one request at a time, and repeats it while the coordinator cannot be found.
type simClient struct {
	s      *sim
	id     string
	newer  bool // speaks the newer protocol
	life   int  // counts its starts: answers to a former life are ignored
	count  int
	me     identity
	writes map[string][]int32 // the partitions that have acknowledged a transaction's record
}

// start is a new process: whatever the former one has sent may still arrive.
func (c *simClient) start() {
	c.life++
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID, req.TransactionTimeoutMillis = &c.id, 10_000
	c.send(func(now time.Time, s *Machine, to simCaller) Effects { return s.InitProducerID(now, to, 5, req) }, func(r kmsg.Response) {
		a := r.(*kmsg.InitProducerIDResponse)
		c.me = identity{a.ProducerID, a.ProducerEpoch}
		c.begin()
	})
}

// send repeats a request until it gets an answer that is not "later". Any other error ends the client's life.
func (c *simClient) send(f func(time.Time, *Machine, simCaller) Effects, done func(kmsg.Response)) {
	life := c.life
	var again func()
	again = func() {
		c.s.ask(f, func(r kmsg.Response) {
			switch code := codeOfResponse(r); {
			case life != c.life:
			case code == errcode.NotCoordinator, code == errcode.CoordinatorLoadInProgress, code == errcode.ConcurrentTransactions, code == 15:
				c.s.post(again)
			case code != errcode.None:
				c.start()
			default:
				done(r)
			}
		})
	}
	again()
}

func codeOfResponse(r kmsg.Response) int16 {
	switch r := r.(type) {
	case *kmsg.InitProducerIDResponse:
		return r.ErrorCode
	case *kmsg.AddPartitionsToTxnResponse:
		return r.Topics[0].Partitions[0].ErrorCode
	case *kmsg.EndTxnResponse:
		return r.ErrorCode
	case *Answer:
		return r.Codes[0]
	}
	return errcode.NotCoordinator
}

// begin starts a transaction over some partitions.
func (c *simClient) begin() {
	if c.s.calm {
		return
	}
	c.count++
	value := fmt.Sprintf("%s.%d", c.id, c.count)
	first := c.s.rng.Int32N(3)
	c.write(value, first, 1+c.s.rng.Int32N(3))
}

// write writes the transaction's record to the next partitions, and then ends it.
func (c *simClient) write(value string, partition, left int32) {
	if left == 0 {
		c.end(value)
		return
	}
	partition %= 3
	if c.newer {
		c.produce(value, partition, left)
		return
	}
	req := kmsg.NewPtrAddPartitionsToTxnRequest()
	req.TransactionalID, req.ProducerID, req.ProducerEpoch = c.id, c.me.producerID, c.me.epoch
	req.Topics = []kmsg.AddPartitionsToTxnRequestTopic{{Topic: "t", Partitions: []int32{partition}}}
	c.send(func(now time.Time, s *Machine, to simCaller) Effects { return s.AddPartitionsToTxn(now, to, 3, req) }, func(kmsg.Response) {
		c.produce(value, partition, left)
	})
}

// produce is a request to the partition's leader, which asks the coordinator.
func (c *simClient) produce(value string, partition, left int32) {
	q := &Question{ID: c.id, ProducerID: c.me.producerID, Epoch: c.me.epoch, Add: c.newer, Partitions: []Partition{{"t", partition}}}
	c.send(func(now time.Time, s *Machine, to simCaller) Effects { return s.Ask(now, to, q) }, func(r kmsg.Response) {
		if !c.s.parts[partition].write(r.(*Answer).Transaction, value) {
			c.start()
			return
		}
		c.writes[value] = append(c.writes[value], partition)
		c.write(value, partition+1, left-1)
	})
}

func (c *simClient) end(value string) {
	if c.s.rng.IntN(10) == 0 {
		c.start() // it crashes
		return
	}
	req := kmsg.NewPtrEndTxnRequest()
	req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Commit = c.id, c.me.producerID, c.me.epoch, c.s.rng.IntN(4) > 0
	version := int16(4)
	if c.newer {
		version = newerEndTxn
	}
	c.send(func(now time.Time, s *Machine, to simCaller) Effects { return s.EndTxn(now, to, version, req) }, func(r kmsg.Response) {
		c.s.told[value] = req.Commit
		if a := r.(*kmsg.EndTxnResponse); c.newer {
			c.me = identity{a.ProducerID, a.ProducerEpoch}
		}
		c.begin()
	})
}
