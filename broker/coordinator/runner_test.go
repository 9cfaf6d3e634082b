package coordinator

import (
	"encoding/binary"
	"errors"
	"log/slog"
	"slices"
	"testing"
	"time"

	"millrace/broker/protocol/errcode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// counter is a small state machine: its state is a sum, and each record adds to it.
type counter struct {
	sum     int64
	undo    int64
	waiting []Reply // answered by the next addition, or by Unload
	due     time.Time
}

func addition(n int64) Record { return Record{Value: binary.BigEndian.AppendUint64(nil, uint64(n))} }

func (c *counter) Replay(r Record, _ time.Time) error {
	if len(r.Value) != 8 {
		return errors.New("not 8 bytes")
	}
	c.sum += int64(binary.BigEndian.Uint64(r.Value))
	return nil
}

// add adds numbers, each with a record of its own, and answers with the sum.
func (c *counter) add(to Caller, numbers ...int64) (e Effects) {
	c.undo = c.sum
	for _, n := range numbers {
		c.sum += n
		e.Records = append(e.Records, addition(n))
	}
	e.Replies = append(c.waiting, c.reply(to))
	c.waiting = nil
	return e
}

func (c *counter) reply(to Caller) Reply {
	r := kmsg.NewPtrInitProducerIDResponse() // it has a number and an error code
	r.ProducerID = c.sum
	return Reply{Token: to, Response: r, Fail: func(r kmsg.Response, code int16) { r.(*kmsg.InitProducerIDResponse).ErrorCode = code }}
}

func (c *counter) Loaded(time.Time) Effects        { return Effects{} }
func (c *counter) Unload(time.Time) Effects        { return Effects{Replies: c.waiting} }
func (c *counter) NextDeadline() (time.Time, bool) { return c.due, !c.due.IsZero() }
func (c *counter) Tick(time.Time) Effects          { c.due = time.Time{}; return c.add(new(caller), 100) }

func (c *counter) Reject(_ time.Time, e Effects, code int16) Effects {
	c.sum = c.undo
	for _, r := range e.Replies {
		r.Fail(r.Response, code)
	}
	return Effects{Replies: e.Replies}
}

// caller keeps the answers to one request.
type caller []*kmsg.InitProducerIDResponse

func (c *caller) Reply(r kmsg.Response) { *c = append(*c, r.(*kmsg.InitProducerIDResponse)) }

// memory is a Log whose records are committed when the test says so.
type memory struct {
	records   []Record
	committed int64
	room      int // records that it takes before refuse
	refuse    error
	readError error
	lost      error // why it leads no more
	waiters   []wait
	onRoom    []func()
}

type wait struct {
	end int64
	w   Waiter
}

func (l *memory) Read(visit func(Record, int64)) error {
	if l.readError != nil {
		return l.readError
	}
	for i, r := range l.records {
		visit(r, int64(i))
	}
	return nil
}

func (l *memory) Append(records []Record) (written int, end int64, err error) {
	if l.refuse != nil && len(records) > l.room {
		records, err = records[:l.room], l.refuse
	}
	l.records = append(l.records, records...)
	return len(records), l.End(), err
}

func (l *memory) WaitFor(end int64, w Waiter) (bool, error) {
	if l.lost != nil || end <= l.committed {
		return l.lost == nil, l.lost
	}
	l.waiters = append(l.waiters, wait{end, w})
	return false, nil
}

func (l *memory) Start() int64       { return 0 }
func (l *memory) End() int64         { return int64(len(l.records)) }
func (l *memory) Committed() int64   { return l.committed }
func (l *memory) OnRoom(f func())    { l.onRoom = append(l.onRoom, f) }
func (l *memory) Damaged(error) bool { return false }

// commit moves the high watermark.
func (l *memory) commit(end int64) {
	l.committed = end
	for len(l.waiters) > 0 && l.waiters[0].end <= end {
		w := l.waiters[0].w
		l.waiters = l.waiters[1:]
		w.Acked(0, nil, false)
	}
}

// lose ends the leadership.
func (l *memory) lose(err error) {
	l.lost = err
	for _, w := range l.waiters {
		w.w.Acked(0, err, false)
	}
	l.waiters = nil
}

func (l *memory) makeRoom() {
	l.refuse = nil
	waiting := l.onRoom
	l.onRoom = nil
	for _, f := range waiting {
		f()
	}
}

// world is a Runner that does one thing at a time.
type world struct {
	*Runner[*counter]
	t     *testing.T
	log   *memory
	now   time.Time
	loads []func()
	calls []any
}

const errTest int16 = 1000 // the code of all errors of the log

func newWorld(t *testing.T, records ...Record) *world {
	w := &world{t: t, log: &memory{records: records, committed: int64(len(records))}, now: time.Unix(1, 0)}
	w.Runner = New(w.log, Options[*counter]{
		New:    func() *counter { return new(counter) },
		Now:    func() time.Time { return w.now },
		Go:     func(load func()) { w.loads = append(w.loads, load) },
		Call:   func(call any) { w.calls = append(w.calls, call) },
		Code:   func(error) int16 { return errTest },
		Logger: slog.New(slog.DiscardHandler),
	})
	w.Start()
	return w
}

// load runs the loads that were started.
func (w *world) load() {
	w.t.Helper()
	if len(w.loads) == 0 {
		w.t.Fatal("no load was started")
	}
	loads := w.loads
	w.loads = nil
	for _, load := range loads {
		load()
	}
}

func (w *world) add(numbers ...int64) *caller {
	w.t.Helper()
	c := new(caller)
	if code := w.Run(func(_ time.Time, m *counter) Effects { return m.add(c, numbers...) }); code != 0 {
		w.t.Fatalf("error code %d", code)
	}
	return c
}

func (w *world) wantCode(want int16) {
	w.t.Helper()
	if code := w.Run(func(time.Time, *counter) Effects { return Effects{} }); code != want {
		w.t.Errorf("error code %d, want %d", code, want)
	}
}

func (w *world) wantSum(want int64) {
	w.t.Helper()
	got := int64(-1)
	w.View(func(m *counter) { got = m.sum })
	if got != want {
		w.t.Errorf("the sum is %d, want %d", got, want)
	}
}

func (w *world) wantCalls(want ...any) {
	w.t.Helper()
	if !slices.Equal(w.calls, want) {
		w.t.Errorf("calls %v, want %v", w.calls, want)
	}
}

func (c *caller) want(t *testing.T, code int16, sum int64) {
	t.Helper()
	if len(*c) != 1 || (*c)[0].ErrorCode != code || code == 0 && (*c)[0].ProducerID != sum {
		t.Errorf("answers %+v, want one with error code %d and sum %d", *c, code, sum)
	}
}

func (c *caller) wantNone(t *testing.T) {
	t.Helper()
	if len(*c) > 0 {
		t.Errorf("answered too early: %+v", (*c)[0])
	}
}

func TestLoadReplaysTheLog(t *testing.T) {
	w := newWorld(t, addition(1), Record{Value: []byte("unreadable")}, addition(2))
	w.wantCode(errcode.CoordinatorLoadInProgress)
	w.wantSum(-1)
	w.load()
	w.wantSum(3)
	c := w.add(4)
	w.log.commit(w.log.End())
	c.want(t, 0, 7)
}

func TestAnEmptyLogNeedsNoLoad(t *testing.T) {
	newWorld(t).wantSum(0)
}

func TestAFailedLoadIsRepeatedAfterPauses(t *testing.T) {
	w := newWorld(t, addition(1))
	w.log.readError = errors.New("too many open files")
	for _, pause := range []time.Duration{loadPause, 2 * loadPause} {
		w.load()
		w.wantCode(errcode.CoordinatorLoadInProgress)
		w.now = w.now.Add(pause - 1)
		w.Tick()
		if len(w.loads) > 0 {
			t.Fatalf("repeated before %v are over", pause)
		}
		w.now = w.now.Add(1)
		w.Tick()
	}
	w.log.readError = nil
	w.load()
	w.wantSum(1)
}

func TestRepliesWaitUntilEverythingBeforeThemIsCommitted(t *testing.T) {
	w := newWorld(t)
	first, second, reader := w.add(1), w.add(2), w.add()
	first.wantNone(t)
	w.log.commit(1)
	first.want(t, 0, 1)
	second.wantNone(t)
	reader.wantNone(t) // it has written nothing, but read what may be lost
	w.log.commit(w.log.End())
	second.want(t, 0, 3)
	reader.want(t, 0, 3)
}

func TestRepliesDoNotWaitForEver(t *testing.T) {
	w := newWorld(t)
	c := w.add(1)
	w.now = w.now.Add(ReplyTimeout)
	w.Tick()
	c.wantNone(t)
	w.now = w.now.Add(1)
	w.Tick()
	c.want(t, errcode.CoordinatorNotAvailable, 0)
	w.log.commit(w.log.End())
	c.want(t, errcode.CoordinatorNotAvailable, 0)
	w.wantSum(1)
}

func TestARefusedStepIsTakenBack(t *testing.T) {
	w := newWorld(t)
	w.log.refuse = errors.New("the disk is full")
	w.add(1, 2).want(t, errTest, 0)
	w.wantSum(0)
	w.log.refuse = nil
	c := w.add(3)
	w.log.commit(w.log.End())
	c.want(t, 0, 3)
}

// Half of a step cannot be taken back: what the log has counts.
func TestAStepCutShortIsReadAgain(t *testing.T) {
	w := newWorld(t)
	before := w.add(1)
	w.log.refuse, w.log.room = errors.New("the disk is full"), 1
	w.add(2, 4).want(t, errcode.NotCoordinator, 0)
	w.wantCode(errcode.CoordinatorLoadInProgress)
	w.log.commit(w.log.End())
	before.want(t, 0, 1)
	w.load()
	w.wantSum(3)
}

func TestLostLeadershipRefusesWhatWaits(t *testing.T) {
	w := newWorld(t)
	first, second := w.add(1), w.add(2)
	w.log.lose(errors.New("not the leader"))
	first.want(t, errTest, 0)
	second.want(t, errTest, 0)
	w.add().want(t, errTest, 0) // what it says may be outdated
}

func TestStoppedRunnerAnswersAllRequests(t *testing.T) {
	w := newWorld(t)
	c, held := w.add(1), new(caller)
	w.Run(func(_ time.Time, m *counter) (none Effects) {
		m.waiting = append(m.waiting, m.reply(held))
		return none
	})
	w.Stop()
	c.want(t, errcode.NotCoordinator, 0)
	held.want(t, errcode.NotCoordinator, 0)
	w.wantCode(errcode.NotCoordinator)
	w.wantSum(-1)
}

// A broker that shuts down confirms what it has taken.
func TestRetiredRunnerSendsWhatIsCommitted(t *testing.T) {
	w := newWorld(t)
	c, held := w.add(1), new(caller)
	w.Run(func(_ time.Time, m *counter) (none Effects) {
		m.waiting = append(m.waiting, m.reply(held))
		return none
	})
	w.Retire()
	held.want(t, errcode.NotCoordinator, 0)
	c.wantNone(t)
	w.log.commit(w.log.End())
	c.want(t, 0, 1)
}

func TestStepsWaitForRoomInTheirOrder(t *testing.T) {
	w := newWorld(t)
	w.log.refuse, w.log.room = ErrBusy, 1
	first := w.add(1, 2)
	w.log.room = 0
	second, reader := w.add(4), w.add()
	w.wantSum(7)
	w.log.makeRoom()
	w.log.commit(w.log.End())
	first.want(t, 0, 3)
	second.want(t, 0, 7)
	reader.want(t, 0, 7)
	if !slices.EqualFunc(w.log.records, []Record{addition(1), addition(2), addition(4)}, func(a, b Record) bool { return string(a.Value) == string(b.Value) }) {
		t.Errorf("records %v", w.log.records)
	}
}

func TestStepsDoNotWaitForRoomForEver(t *testing.T) {
	w := newWorld(t)
	w.log.refuse = ErrBusy
	c := w.add(1)
	w.now = w.now.Add(ReplyTimeout + 1)
	w.Tick()
	c.want(t, errcode.CoordinatorNotAvailable, 0)
	for range unwrittenMax - 1 {
		w.add(1).wantNone(t)
	}
	w.add(1)
	w.wantSum(unwrittenMax) // one too many was taken back
	w.log.makeRoom()
	if end := w.log.End(); end != unwrittenMax {
		t.Errorf("%d records, want %d", end, unwrittenMax)
	}
}

func TestTimersRunWhenTheyAreDue(t *testing.T) {
	w := newWorld(t)
	w.View(func(m *counter) { m.due = w.now.Add(time.Second) })
	w.Tick()
	w.wantSum(0)
	w.now = w.now.Add(time.Second)
	w.Tick()
	w.wantSum(100)
}

// A call has no client that would repeat it: it waits for its step however long that takes.
func TestCallsLeaveWhenTheirStepIsCommitted(t *testing.T) {
	w := newWorld(t)
	call := func(name string, numbers ...int64) {
		w.Run(func(_ time.Time, m *counter) Effects {
			e := m.add(new(caller), numbers...)
			e.Calls = []any{name}
			return e
		})
	}
	call("first", 1)
	call("second", 2)
	w.log.lose(errors.New("too few replicas in sync")) // the waiters are told, and the leader goes on
	w.log.lost = nil
	w.now = w.now.Add(time.Hour)
	w.Tick()
	w.wantCalls()
	w.log.committed = 1
	w.Tick()
	w.wantCalls("first")
	w.log.lost = errors.New("no lease")
	w.log.committed = 2
	w.Tick()
	w.wantCalls("first")
	w.log.lost = nil
	w.Tick()
	w.wantCalls("first", "second")
}

func TestCallsOfADroppedStateAreNotMade(t *testing.T) {
	for name, drop := range map[string]func(*world){
		"resigned": func(w *world) { w.Stop() },
		"reloaded": func(w *world) {
			w.log.refuse, w.log.room = errors.New("the disk is full"), 1
			w.add(2, 4)
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.Run(func(_ time.Time, m *counter) Effects {
				e := m.add(new(caller), 1)
				e.Calls = []any{"late"}
				return e
			})
			drop(w)
			w.log.commit(w.log.End())
			w.Tick()
			w.wantCalls()
		})
	}
}

func TestCallsWaitForRoomWithTheirStep(t *testing.T) {
	w := newWorld(t)
	w.log.refuse = ErrBusy
	w.Run(func(_ time.Time, m *counter) Effects {
		e := m.add(new(caller), 1)
		e.Calls = []any{"call"}
		return e
	})
	w.Tick()
	w.wantCalls()
	w.log.makeRoom()
	w.log.commit(w.log.End())
	w.wantCalls("call")
}

func TestACommitDuringAStepDoesNotWaitForIt(t *testing.T) {
	w := newWorld(t)
	var deferred []func()
	w.o.Defer = func(f func()) { deferred = append(deferred, f) }
	c := w.add(1)
	w.View(func(*counter) { w.log.commit(1) })
	c.wantNone(t)
	if len(deferred) != 1 {
		t.Fatalf("%d deferred functions", len(deferred))
	}
	deferred[0]()
	c.want(t, 0, 1)
}
