package broker

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"millrace/broker/errcode"
	"millrace/broker/txn"
	"millrace/raft"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// producerIDBlock is how many producer ids the broker allocates at a time in the metadata, as in Kafka. The rest of a block
// is never used after a restart.
const producerIDBlock = 1000

// producerIDs allocates producer ids.
//
// Invariant: an id is allocated at most once in the life of the cluster.
type producerIDs struct {
	mu        sync.Mutex // guards next and end
	next, end int64

	fetching sync.Mutex   // held while a block is fetched
	fetches  atomic.Int64 // completed fetches, successful or not
	err      error        // error of the last fetch; guarded by fetching
	ordered  atomic.Bool  // a fetch started by spare is in progress
}

// take returns an id. It blocks while a new block is fetched.
func (p *producerIDs) take(ctx context.Context, b *Broker) (int64, error) {
	for {
		if id, ok := p.pop(); ok {
			return id, nil
		}
		if err := p.fill(ctx, b); err != nil {
			return 0, err
		}
	}
}

// spare returns an id without blocking. If there is none, it starts to fetch a block and returns false.
func (p *producerIDs) spare(b *Broker) (int64, bool) {
	id, ok := p.pop()
	if !ok && p.ordered.CompareAndSwap(false, true) {
		b.workers.Await(func(ctx context.Context) {
			defer p.ordered.Store(false)
			ctx, cancel := context.WithTimeout(ctx, proposalPatience)
			defer cancel()
			_ = p.fill(ctx, b) // fill logs errors
		})
	}
	return id, ok
}

func (p *producerIDs) pop() (int64, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.next == p.end {
		return 0, false
	}
	p.next++
	return p.next - 1, true
}

func (p *producerIDs) empty() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.next == p.end
}

// fill fetches a block if there are no ids left.
func (p *producerIDs) fill(ctx context.Context, b *Broker) error {
	before := p.fetches.Load()
	p.fetching.Lock()
	defer p.fetching.Unlock()
	if p.fetches.Load() != before {
		return p.err // the result of the fetch that this call waited for; a fetch for each waiting call would take too long
	}
	if !p.empty() {
		return nil
	}
	res, err := b.proposeAgain(ctx, raft.AllocateProducerIDs{BrokerID: b.nodeID, BrokerEpoch: b.brokerEpoch, Count: producerIDBlock})
	p.err = errors.Join(err, res.Err())
	p.fetches.Add(1)
	if p.err != nil {
		b.log.Warn("new producers wait: no producer ids available", "error", p.err)
		return p.err
	}
	p.mu.Lock()
	p.next, p.end = res.Value, res.Value+producerIDBlock
	p.mu.Unlock()
	return nil
}

// InitProducerId, versions 0-5. The transaction coordinator (package txn) answers producers with a transactional id.
func (b *Broker) initProducerID(ctx context.Context, rc *requestContext, req *kmsg.InitProducerIDRequest) kmsg.Response {
	resp := kmsg.NewPtrInitProducerIDResponse()
	resp.ProducerID, resp.ProducerEpoch = -1, -1
	if req.TransactionalID != nil {
		return b.initTransactional(ctx, rc, req, resp)
	}
	// A producer without a transactional id always gets a new id, even if the request has its old one (KIP-360), as in Kafka.
	id, err := b.producerIDs.take(ctx, b)
	if err != nil {
		resp.ErrorCode = errcode.CoordinatorLoadInProgress // as in Kafka: the client retries, and does not look for a coordinator
		return resp
	}
	resp.ProducerID, resp.ProducerEpoch = id, 0
	return resp
}

func (b *Broker) initTransactional(ctx context.Context, rc *requestContext, req *kmsg.InitProducerIDRequest, resp *kmsg.InitProducerIDResponse) kmsg.Response {
	id := *req.TransactionalID
	switch {
	case id == "":
		resp.ErrorCode = errcode.InvalidRequest
	case !b.transactionsOn():
		resp.ErrorCode = errcode.UnsupportedVersion
	}
	if resp.ErrorCode != errcode.None {
		return resp
	}
	loaded := false
	ask := func() *kmsg.InitProducerIDResponse {
		refusal := *resp
		return b.awaitAnswer(ctx, &refusal, func(respond answerTo) {
			b.onTransactionalID(id, &refusal, respond, func(now time.Time, s *txn.Machine, to answerTo) txn.Effects {
				loaded = true
				return s.InitProducerID(now, to, rc.Version, req)
			})
		}).(*kmsg.InitProducerIDResponse)
	}
	answer := ask()
	// A loaded coordinator gives this error if it needs a new producer id and there is none, because it must not block. Only such
	// requests wait. If one for a known producer waited, it could fence the producer's next process, which has begun meanwhile.
	if loaded && answer.ErrorCode == errcode.CoordinatorLoadInProgress && b.producerIDs.fill(ctx, b) == nil {
		answer = ask()
	}
	return answer
}
