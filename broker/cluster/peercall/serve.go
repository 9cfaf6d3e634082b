package peercall

import (
	"context"
	"encoding/binary"
	"errors"
	"sync"
	"time"
)

// Patience limits the time for the answers of one call.
const Patience = 250 * time.Millisecond

var errMalformed = errors.New("malformed request or response from another broker")

// Serve answers the questions of one call. It calls handle for each of them. handle must not block, and must call
// done once, at any time.
func Serve(ctx context.Context, body []byte, handle func(question []byte, done func(answer []byte))) ([]byte, error) {
	questions, err := cutQuestions(body)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, Patience)
	defer cancel()
	c := collector{answers: make([][]byte, len(questions)), left: len(questions), all: make(chan struct{})}
	for i, q := range questions {
		handle(q, func(answer []byte) { c.put(i, answer) })
	}
	if len(questions) > 0 {
		select {
		case <-c.all:
		case <-ctx.Done():
		}
	}
	return c.encode(), nil
}

func cutQuestions(b []byte) (list [][]byte, err error) {
	for len(b) > 0 {
		n, size := binary.Uvarint(b)
		if size <= 0 || n > uint64(len(b)-size) || len(list) == questionsMax {
			return nil, errMalformed
		}
		end := size + int(n)
		list, b = append(list, b[size:end:end]), b[end:]
	}
	return list, nil
}

// collector collects the answers of one call. It ignores answers that arrive after encode.
type collector struct {
	mu      sync.Mutex
	answers [][]byte // nil: none yet
	left    int
	all     chan struct{} // closed when no answer is missing
}

func (c *collector) put(i int, answer []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.answers[i] = answer; answer == nil {
		c.answers[i] = []byte{}
	}
	if c.left--; c.left == 0 {
		close(c.all)
	}
}

func (c *collector) encode() []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	var b []byte
	for _, a := range c.answers {
		if a == nil {
			b = binary.AppendUvarint(b, 0)
			continue
		}
		b = binary.AppendUvarint(b, uint64(len(a))+1)
		b = append(b, a...)
	}
	return b
}
