package load

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os/exec"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/tools/test/chaos/history"
)

// foreign is a client with another library: a process that exchanges messages on stdin and stdout, see
// tools/test/compat/rdkafkaload.
type foreign struct {
	cmd *exec.Cmd
	in  io.WriteCloser
	out *json.Decoder
}

// message is one line with a JSON object.
type message struct {
	Event     string `json:"event"` // "" for a record
	ID        uint64 `json:"id"`
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
	Epoch     int32  `json:"epoch"`
	Value     []byte `json:"value"`
	Error     string `json:"error"`
}

// shown returns the event for a record or an error that a consumer got.
func (m *message) shown(client int32, op int64) history.Event {
	e := history.Event{Kind: history.Poll, Client: client, Where: m.where(), Offset: m.Offset, Epoch: m.Epoch, Op: op}
	if m.Error != "" {
		e.Kind, e.Text = history.Lost, m.Error
		return e
	}
	return read(e, m.Value)
}

func (m *message) where() history.Where { return history.Where{Topic: m.Topic, Partition: m.Partition} }

func start(cmd *exec.Cmd) (*foreign, error) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	return &foreign{cmd, in, json.NewDecoder(out)}, cmd.Start()
}

// each calls do for every message of the process until the process ends, and returns the process's error.
func (f *foreign) each(do func(*message)) error {
	for {
		var m message
		if err := f.out.Decode(&m); errors.Is(err, io.EOF) {
			return f.cmd.Wait()
		} else if err != nil {
			return errors.Join(err, f.cmd.Process.Kill(), f.cmd.Wait())
		}
		do(&m)
	}
}

// foreignProducer implements producing with a process.
type foreignProducer struct {
	*foreign
	ended  chan struct{}
	closed atomic.Bool

	mu     sync.Mutex
	number uint64
	open   map[uint64]promised // records without an answer
}

type promised struct {
	record *kgo.Record
	answer func(*kgo.Record, error)
}

// NewForeignProducer returns a producer whose client is the process cmd, which must produce with acks.
func NewForeignProducer(t *Target, cmd *exec.Cmd, number int, acks history.Acks, rate float64, size int, seed uint64) (*Producer, error) {
	f, err := start(cmd)
	if err != nil {
		return nil, err
	}
	p := newProducer(t, number, acks, rate, size, seed)
	client := &foreignProducer{foreign: f, ended: make(chan struct{}), open: map[uint64]promised{}}
	p.client = client
	go client.listen(func(what string) { t.Recorder.Brokef("producer %d: %s", number, what) })
	return p, nil
}

// listen passes on answers until the process ends. The process must not end before its stdin is closed.
func (f *foreignProducer) listen(gaveUp func(string)) {
	defer close(f.ended)
	err := f.each(func(m *message) {
		if m.ID == 0 {
			gaveUp(m.Error)
			return
		}
		f.answer(m)
	})
	f.mu.Lock()
	left := slices.Collect(maps.Keys(f.open))
	f.mu.Unlock()
	if len(left) > 0 && !f.closed.Load() {
		gaveUp(fmt.Sprintf("it ended with %d records unanswered: %v", len(left), err))
	}
	for _, id := range left {
		f.answer(&message{ID: id, Error: "the client has ended"})
	}
}

func (f *foreignProducer) answer(m *message) {
	f.mu.Lock()
	p, ok := f.open[m.ID]
	delete(f.open, m.ID)
	f.mu.Unlock()
	if !ok {
		return
	}
	p.record.Offset = m.Offset
	if m.Error != "" {
		p.answer(p.record, errors.New(m.Error))
	} else {
		p.answer(p.record, nil)
	}
}

// Produce sends a record. answer is called by another goroutine.
func (f *foreignProducer) Produce(_ context.Context, r *kgo.Record, answer func(*kgo.Record, error)) {
	f.mu.Lock()
	f.number++
	m := message{ID: f.number, Topic: r.Topic, Partition: r.Partition, Value: r.Value}
	f.open[m.ID] = promised{r, answer}
	f.mu.Unlock()
	if err := json.NewEncoder(f.in).Encode(&m); err != nil {
		f.answer(&message{ID: m.ID, Error: err.Error()})
	}
}

// Flush closes the stdin of the process, which then ends when all records are answered.
func (f *foreignProducer) Flush(ctx context.Context) error {
	_ = f.in.Close()
	select {
	case <-f.ended:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Close kills the process.
func (f *foreignProducer) Close() {
	f.closed.Store(true)
	_ = f.cmd.Process.Kill() // fails only if the process has ended
	<-f.ended
}

// ForeignReader reads all partitions from the start, like Reader.
type ForeignReader struct {
	*foreign
	number int32
	target *Target

	positions
}

// NewForeignReader returns a reader whose client is the process cmd. It appends the partitions to cmd's arguments.
func NewForeignReader(t *Target, cmd *exec.Cmd, n int) (*ForeignReader, error) {
	t.Everywhere(func(w history.Where) { cmd.Args = append(cmd.Args, w.String()) })
	f, err := start(cmd)
	return &ForeignReader{foreign: f, number: int32(FirstReader + n), target: t}, err
}

// Run reads until ctx ends.
func (r *ForeignReader) Run(ctx context.Context) error {
	defer context.AfterFunc(ctx, func() { _ = r.cmd.Process.Kill() })()
	op := int64(0)
	err := r.each(func(m *message) {
		op++
		e := m.shown(r.number, op)
		r.target.Recorder.Add(e)
		if e.Kind == history.Poll {
			r.passed(e.Where, e.Offset)
		}
	})
	if ctx.Err() != nil {
		return nil
	}
	return fmt.Errorf("it ended by itself: %w", err)
}
