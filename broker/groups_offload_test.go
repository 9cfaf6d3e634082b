package broker

import (
	"reflect"
	"strings"
	"sync"
	"testing"

	"millrace/broker/group"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// loopTurn is a task that reports that an event loop has run it.
type loopTurn struct{ ran chan struct{} }

// Run implements netpoll.Task.
func (l loopTurn) Run() { close(l.ran) }

func TestRequestsForABusyCoordinatorLeaveTheEventLoop(t *testing.T) {
	a := newAPICaller(t)
	commit := a.valid(int16(kmsg.OffsetCommit), 8).(*kmsg.OffsetCommitRequest)
	commit.Group, commit.Generation, commit.MemberID = a.group(), -1, ""
	commit.Topics[0].Partitions[0].Offset = 9
	fetch := kmsg.NewPtrOffsetFetchRequest()
	fetch.Version, fetch.Group = 7, commit.Group

	s, _ := a.b.coordinators.GroupCoordinator(commit.Group)
	began, end := make(chan struct{}), make(chan struct{})
	release := sync.OnceFunc(func() { close(end) })
	t.Cleanup(release)
	go s.View(func(*group.Machine) { close(began); <-end })
	<-began

	before := a.b.requests[kmsg.OffsetCommit].Load()
	a.send(commit, fetch)
	eventually(t, "the commit", func() bool { return a.b.requests[kmsg.OffsetCommit].Load() > before })
	for _, loop := range a.b.net.Loops() {
		turn := loopTurn{make(chan struct{})}
		loop.Post(turn)
		select {
		case <-turn.ran:
		case <-testContext(t).Done():
			t.Fatal("an event loop waits for the coordinator")
		}
	}
	release()
	if errs := errorsIn(reflect.ValueOf(a.answer(commit, a.seq-1)), ""); len(errs) > 0 {
		t.Error(errs)
	}
	if p := a.answer(fetch, a.seq).(*kmsg.OffsetFetchResponse).Topics[0].Partitions[0]; p.Offset != 9 {
		t.Errorf("the request after the commit sees offset %d", p.Offset)
	}
}

func TestInvalidRegularExpressionsAreRefused(t *testing.T) {
	const invalidRegularExpression = 128
	a := newAPICaller(t)
	for regex, want := range map[string]string{"a)|(b": "unexpected )", strings.Repeat("a", 5000): "longer than 4096 bytes"} {
		join := a.valid(int16(kmsg.ConsumerGroupHeartbeat), 1).(*kmsg.ConsumerGroupHeartbeatRequest)
		join.SubscribedTopicRegex = &regex
		if r := a.call(join).(*kmsg.ConsumerGroupHeartbeatResponse); r.ErrorCode != invalidRegularExpression || !strings.Contains(*r.ErrorMessage, want) {
			t.Errorf("%.10s: error code %d, want a message with %q", regex, r.ErrorCode, want)
		}
	}
}
