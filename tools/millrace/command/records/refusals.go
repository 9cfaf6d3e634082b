package records

import (
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/tools/millrace/command/connect"
)

// refusals collects the words in which brokers refuse records. The client's errors have only the code of an answer, so
// the answers are read on their way to it. It serves producers of one topic.
type refusals struct {
	connect func(ctx context.Context, network, address string) (net.Conn, error)

	mu   sync.Mutex
	last map[int32]partitionRefusal // of each partition whose last answer was a refusal
}

// partitionRefusal is the error of a partition in a Produce response. The words may be empty.
type partitionRefusal struct {
	code  int16
	words string
}

// of returns what the broker said last about a partition; empty if it said nothing.
func (r *refusals) of(partition int32) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.last[partition].words
}

// any returns the last error of one of the refused partitions, preferably one with words; nil if none is refused.
func (r *refusals) any() (err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, last := range r.last {
		if err == nil || last.words != "" {
			err = connect.RefusedBecause(last.code, &last.words)
		}
	}
	return err
}

// dial connects the client, and listens in.
func (r *refusals) dial(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := r.connect(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return &overheardConn{Conn: conn, refusals: r, versions: map[uint32]int16{}, requests: newFrames(requestHead), answers: newFrames(answerMax)}, nil
}

const (
	requestHead = 8       // key, version and correlation id
	answerMax   = 1 << 20 // an answer that is longer is not read
)

// overheardConn reads the answers to produce requests. One goroutine writes and one reads, as in any client.
type overheardConn struct {
	net.Conn
	refusals *refusals
	requests *frames
	answers  *frames

	mu       sync.Mutex
	versions map[uint32]int16 // of the produce requests without an answer, by correlation id
}

func (c *overheardConn) Write(p []byte) (int, error) {
	c.requests.add(p, func(head []byte) {
		if len(head) == requestHead && binary.BigEndian.Uint16(head) == uint16(kmsg.Produce) {
			c.mu.Lock()
			defer c.mu.Unlock()
			c.versions[binary.BigEndian.Uint32(head[4:])] = int16(binary.BigEndian.Uint16(head[2:]))
		}
	})
	return c.Conn.Write(p)
}

func (c *overheardConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.answers.add(p[:n], c.answer)
	return n, err
}

// answer takes one frame from the broker.
func (c *overheardConn) answer(frame []byte) {
	if len(frame) < 5 {
		return
	}
	id, body := binary.BigEndian.Uint32(frame), frame[4:]
	c.mu.Lock()
	version, ok := c.versions[id]
	delete(c.versions, id)
	c.mu.Unlock()
	if !ok {
		return
	}
	answer := kmsg.NewPtrProduceResponse()
	answer.SetVersion(version)
	if answer.IsFlexible() {
		body = body[1:] // the header's tags: a broker sends none
	}
	if answer.ReadFrom(body) == nil { // otherwise the client complains
		c.refusals.note(answer)
	}
}

func (r *refusals) note(answer *kmsg.ProduceResponse) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, t := range answer.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode == 0 {
				delete(r.last, p.Partition)
				continue
			}
			if r.last == nil {
				r.last = map[int32]partitionRefusal{}
			}
			r.last[p.Partition] = partitionRefusal{p.ErrorCode, refusalWords(&p)}
		}
	}
}

// refusalWords are what the broker says about the first record that it names, or else about the batch.
func refusalWords(p *kmsg.ProduceResponseTopicPartition) string {
	for _, record := range p.ErrorRecords {
		if record.ErrorMessage == nil || *record.ErrorMessage == "" {
			continue
		}
		if more := len(p.ErrorRecords) - 1; more > 0 {
			return fmt.Sprintf("%s (and %d more of the batch)", *record.ErrorMessage, more)
		}
		return *record.ErrorMessage
	}
	if p.ErrorMessage != nil {
		return *p.ErrorMessage
	}
	return ""
}

// frames cuts a stream into Kafka's frames: a length of four bytes, and so many bytes.
type frames struct {
	max     int    // bytes to keep of a frame, at least four
	kept    []byte // of the length, or of the frame
	inFrame bool
	missing int // bytes until the length, or the frame, is complete
}

func newFrames(maxKept int) *frames { return &frames{max: maxKept, missing: 4} }

// add takes the next bytes and calls each with every frame that is complete; the frame is valid during the call.
func (f *frames) add(p []byte, each func(frame []byte)) {
	for len(p) > 0 {
		n := min(f.missing, len(p))
		f.kept = append(f.kept, p[:min(n, f.max-len(f.kept))]...)
		p, f.missing = p[n:], f.missing-n
		switch {
		case f.missing > 0:
			return
		case f.inFrame:
			each(f.kept)
			f.inFrame, f.missing = false, 4
		default:
			f.inFrame, f.missing = true, int(binary.BigEndian.Uint32(f.kept))
		}
		f.kept = f.kept[:0]
	}
}
