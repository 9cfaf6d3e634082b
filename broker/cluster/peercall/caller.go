package peercall

import (
	"context"
	"encoding/binary"
	"errors"
	"sync"
	"time"
)

// ErrNoAnswer is the result of a question that the other broker has not answered in time.
var ErrNoAnswer = errors.New("the broker did not respond in time")

const (
	callsAtOnce  = 4 // to one broker
	questionsMax = 1000
	bytesMax     = 1 << 20
	// callPatience bounds a call. The other broker answers within Patience, whatever its handlers do.
	callPatience = Patience + 2*time.Second
)

// Options are the options of New.
type Options struct {
	// Call asks a broker and waits for the answer, which is what Serve has returned there.
	Call func(ctx context.Context, broker int32, body []byte) ([]byte, error)
	// Go runs f on another goroutine. Its context ends when the broker shuts down.
	Go func(f func(context.Context))
}

// Caller sends questions to other brokers.
type Caller struct {
	o     Options
	mu    sync.Mutex // guards lanes and what is in them
	lanes map[int32]*lane
}

// lane is the queue of questions to one broker.
type lane struct {
	waiting []question // oldest first
	calls   int        // under way
}

type question struct {
	body []byte
	done func(answer []byte, err error)
}

// New returns a Caller.
func New(o Options) *Caller { return &Caller{o: o, lanes: map[int32]*lane{}} }

// Ask sends a question to a broker. It does not block; done is called once.
func (c *Caller) Ask(broker int32, body []byte, done func(answer []byte, err error)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	l := c.lanes[broker]
	if l == nil {
		l = new(lane)
		c.lanes[broker] = l
	}
	l.waiting = append(l.waiting, question{body, done})
	if l.calls < callsAtOnce {
		l.calls++
		c.o.Go(func(ctx context.Context) { c.run(ctx, broker, l) })
	}
}

// run makes calls until no question waits.
func (c *Caller) run(ctx context.Context, broker int32, l *lane) {
	for {
		batch, body := c.take(l)
		if len(batch) == 0 {
			return
		}
		calling, cancel := context.WithTimeout(ctx, callPatience)
		answers, err := c.o.Call(calling, broker, body)
		cancel()
		for i := range batch {
			var answer []byte
			e := err
			if e == nil {
				answer, answers, e = cutAnswer(answers)
			}
			batch[i].done(answer, e)
		}
	}
}

// take returns the questions of the next call. If there are none, it counts the caller's goroutine as ended.
func (c *Caller) take(l *lane) (batch []question, body []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := 0
	for n < len(l.waiting) && n < questionsMax && (n == 0 || len(body)+len(l.waiting[n].body) < bytesMax) {
		body = binary.AppendUvarint(body, uint64(len(l.waiting[n].body)))
		body = append(body, l.waiting[n].body...)
		n++
	}
	batch, l.waiting = l.waiting[:n:n], l.waiting[n:]
	if n == 0 {
		l.waiting = nil
		l.calls--
	}
	return batch, body
}

// cutAnswer removes the first answer from those of a call.
func cutAnswer(b []byte) (answer, rest []byte, err error) {
	n, size := binary.Uvarint(b)
	switch {
	case size <= 0 || n > uint64(len(b)-size)+1:
		return nil, nil, errMalformed
	case n == 0:
		return nil, b[size:], ErrNoAnswer
	}
	end := size + int(n) - 1
	return b[size:end:end], b[end:], nil
}
