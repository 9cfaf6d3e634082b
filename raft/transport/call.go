package transport

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"time"
)

// Method answers a call. ctx ends when the caller stops waiting or the connection ends.
type Method func(ctx context.Context, peer Identity, body []byte) ([]byte, error)

// MaxCallBytes bounds a request and its answer.
const MaxCallBytes = 8 << 20

const (
	callRequest  = 1 // id u64, method u16, time that the caller waits in ms u32, body
	callResponse = 2 // id u64, status u8, body or error text
	callHead     = 14
	answerHead   = 9

	statusOK      = 0
	statusError   = 1
	statusUnknown = 2

	callsAtOnce = 64 // concurrent calls of one connection; further ones are not read
	maxPatience = time.Minute
)

// CallError is the error that the peer's method returned, as text.
type CallError struct{ Text string }

func (e *CallError) Error() string { return e.Text }

// Errors of calls. After ErrNoAnswer the method may have run.
var (
	ErrNoMethod = errors.New("transport: the peer does not know this method")
	ErrNoAnswer = errors.New("transport: no response")
)

// Serve makes m answer the calls of a method. Package calls has the numbers, and is the only caller in this module.
func (t *Transport) Serve(method uint16, m Method) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.methods[method] = m
}

func (t *Transport) serveCalls(c *Conn) {
	defer t.tellLost(c.peer)
	go c.KeepAlive(t.o.PingInterval, t.o.SilenceTimeout)
	room := make(chan struct{}, callsAtOnce)
	ctx, cancel := context.WithCancel(t.closing)
	defer cancel()
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	defer func() { _ = c.Close() }()
	for {
		kind, b, err := c.ReadFrame(MaxCallBytes + callHead)
		if err != nil || kind != callRequest || len(b) < callHead {
			return
		}
		if t.o.Admit(c.peer, c.kind) != nil {
			return // the peer was removed, for example; the handshake of its next connection returns the reason
		}
		id, method := binary.LittleEndian.Uint64(b), binary.LittleEndian.Uint16(b[8:])
		patience := min(time.Duration(binary.LittleEndian.Uint32(b[10:]))*time.Millisecond, maxPatience)
		t.mu.Lock()
		m := t.methods[method]
		t.mu.Unlock()
		select {
		case room <- struct{}{}:
		case <-c.closed:
			return
		}
		running.Go(func() {
			defer func() { <-room }()
			var head [answerHead]byte
			binary.LittleEndian.PutUint64(head[:], id)
			if m == nil {
				head[8] = statusUnknown
				_ = c.WriteFrame(callResponse, head[:])
				return
			}
			ctx, cancel := context.WithTimeout(ctx, patience)
			defer cancel()
			answer, err := m(ctx, c.peer, b[callHead:])
			if err == nil && len(answer) > MaxCallBytes {
				err = ErrFrameTooLarge
			}
			if err != nil {
				head[8], answer = statusError, []byte(err.Error())
			}
			_ = c.WriteFrame(callResponse, head[:], answer)
		})
	}
}

// callRoute names a connection for calls. Large responses have their own, because a heartbeat must not wait behind them.
type callRoute struct {
	to    Target
	large bool
}

// caller is the connection of one callRoute.
type caller struct {
	mu      sync.Mutex // held while dialing, so that concurrent calls share one attempt
	conn    *Conn
	pending struct {
		sync.Mutex
		next  uint64
		calls map[uint64]chan answer
	}
}

type answer struct {
	status byte
	body   []byte
}

// Call calls a method of a peer and waits for its answer. Calls to one target share a connection.
func (t *Transport) Call(ctx context.Context, to Target, method uint16, body []byte) ([]byte, error) {
	return t.call(ctx, callRoute{to: to}, method, body, maxPatience)
}

// CallLarge is Call for a method whose response may be large. Such calls share a second connection. The call fails after
// timeout, which does not count the time in which responses are arriving there.
func (t *Transport) CallLarge(ctx context.Context, to Target, method uint16, body []byte, timeout time.Duration) ([]byte, error) {
	return t.call(ctx, callRoute{to: to, large: true}, method, body, min(timeout, maxPatience))
}

func (t *Transport) call(ctx context.Context, route callRoute, method uint16, body []byte, patience time.Duration) ([]byte, error) {
	if len(body) > MaxCallBytes {
		return nil, ErrFrameTooLarge
	}
	if deadline, ok := ctx.Deadline(); ok {
		patience = min(patience, deadline.Sub(now()))
	}
	if patience <= 0 {
		return nil, context.DeadlineExceeded
	}
	t.mu.Lock()
	k := t.callers[route]
	if k == nil {
		k = &caller{}
		k.pending.calls = map[uint64]chan answer{}
		t.callers[route] = k
	}
	t.mu.Unlock()
	dialing := ctx
	if route.large {
		var cancel context.CancelFunc
		dialing, cancel = context.WithTimeout(ctx, patience)
		defer cancel()
	}
	c, err := t.connected(dialing, k, route.to)
	if err != nil {
		return nil, err
	}
	wait := make(chan answer, 1)
	k.pending.Lock()
	k.pending.next++
	id := k.pending.next
	k.pending.calls[id] = wait
	k.pending.Unlock()
	defer func() {
		k.pending.Lock()
		delete(k.pending.calls, id)
		k.pending.Unlock()
	}()
	var head [callHead]byte
	binary.LittleEndian.PutUint64(head[:], id)
	binary.LittleEndian.PutUint16(head[8:], method)
	binary.LittleEndian.PutUint32(head[10:], uint32(patience.Milliseconds()+1))
	if err := c.WriteFrame(callRequest, head[:], body); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNoAnswer, err)
	}
	if !route.large {
		patience += time.Second // the deadline of ctx comes first, if there is one
	}
	return awaitAnswer(ctx, c, wait, patience)
}

// patienceSteps is how often a call looks within its timeout whether a response is arriving.
const patienceSteps = 8

// awaitAnswer returns the result of a call. patience does not count the time in which responses are arriving on c.
func awaitAnswer(ctx context.Context, c *Conn, wait <-chan answer, patience time.Duration) ([]byte, error) {
	for idle := 0; idle < patienceSteps; {
		select {
		case a := <-wait:
			return a.result()
		case <-ctx.Done():
			return nil, fmt.Errorf("%w: %w", ErrNoAnswer, ctx.Err())
		case <-c.closed:
			return nil, fmt.Errorf("%w: %w", ErrNoAnswer, c.reason)
		case <-time.After(patience / patienceSteps):
			if !c.arriving.Load() {
				idle++
			}
		}
	}
	return nil, fmt.Errorf("%w in %v", ErrNoAnswer, patience)
}

func (a answer) result() ([]byte, error) {
	switch a.status {
	case statusOK:
		return a.body, nil
	case statusUnknown:
		return nil, ErrNoMethod
	default:
		return nil, &CallError{Text: string(a.body)}
	}
}

func (t *Transport) connected(ctx context.Context, k *caller, to Target) (*Conn, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.conn != nil {
		select {
		case <-k.conn.closed:
		default:
			return k.conn, nil
		}
	}
	c, err := t.Dial(ctx, to, KindCall)
	if err != nil {
		return nil, err
	}
	k.conn = c
	go c.KeepAlive(t.o.PingInterval, t.o.SilenceTimeout)
	go k.readAnswers(c)
	return c, nil
}

func (k *caller) readAnswers(c *Conn) {
	defer func() { _ = c.Close() }()
	for {
		kind, b, err := c.ReadFrame(MaxCallBytes + answerHead)
		if err != nil {
			c.close(err)
			return
		}
		if kind != callResponse || len(b) < answerHead {
			return
		}
		k.pending.Lock()
		wait := k.pending.calls[binary.LittleEndian.Uint64(b)]
		k.pending.Unlock()
		if wait != nil {
			select {
			case wait <- answer{status: b[8], body: b[answerHead:]}:
			default: // a duplicate answer
			}
		}
	}
}
