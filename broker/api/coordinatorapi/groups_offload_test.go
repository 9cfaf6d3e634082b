package coordinatorapi_test

import (
	"math"
	"reflect"
	"strings"
	"sync"
	"testing"

	"millrace/broker/coordinator/group"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// loopTurn is a task that reports that an event loop has run it.
type loopTurn struct{ ran chan struct{} }

// Run implements netpoll.Task.
func (l loopTurn) Run() { close(l.ran) }

func TestRequestsForABusyCoordinatorLeaveTheEventLoop(t *testing.T) {
	t.Parallel()
	a := testcluster.NewCaller(t)
	commit := a.Valid(int16(kmsg.OffsetCommit), 8).(*kmsg.OffsetCommitRequest)
	commit.Group, commit.Generation, commit.MemberID = a.Group(), -1, ""
	commit.Topics[0].Partitions[0].Offset = 9
	fetch := kmsg.NewPtrOffsetFetchRequest()
	fetch.Version, fetch.Group = 7, commit.Group

	s, _ := a.Broker.Coordinators.GroupCoordinator(commit.Group)
	began, end := make(chan struct{}), make(chan struct{})
	release := sync.OnceFunc(func() { close(end) })
	t.Cleanup(release)
	go s.View(func(*group.Machine) { close(began); <-end })
	<-began

	before := a.Broker.Requests[kmsg.OffsetCommit].Load()
	a.Send(commit, fetch)
	eventually.True(t, "the commit", func() bool { return a.Broker.Requests[kmsg.OffsetCommit].Load() > before })
	for _, loop := range a.Broker.Net.Loops() {
		turn := loopTurn{make(chan struct{})}
		loop.Post(turn)
		select {
		case <-turn.ran:
		case <-testcluster.Context(t).Done():
			t.Fatal("an event loop waits for the coordinator")
		}
	}
	release()
	if errs := testcluster.ErrorsIn(reflect.ValueOf(a.Answer(commit, a.Seq-1)), ""); len(errs) > 0 {
		t.Error(errs)
	}
	if p := a.Answer(fetch, a.Seq).(*kmsg.OffsetFetchResponse).Topics[0].Partitions[0]; p.Offset != 9 {
		t.Errorf("the request after the commit sees offset %d", p.Offset)
	}
}

func TestInvalidRegularExpressionsAreRefused(t *testing.T) {
	t.Parallel()
	const invalidRegularExpression = 128
	a := testcluster.NewCaller(t)
	for regex, want := range map[string]string{"a)|(b": "unexpected )", strings.Repeat("a", 40000): "longer than 32767 bytes"} {
		join := a.Valid(int16(kmsg.ConsumerGroupHeartbeat), 1).(*kmsg.ConsumerGroupHeartbeatRequest)
		join.SubscribedTopicRegex = new(testcluster.Placeholder)
		if r := a.CallWith(join, regex).(*kmsg.ConsumerGroupHeartbeatResponse); r.ErrorCode != invalidRegularExpression || !strings.Contains(*r.ErrorMessage, want) {
			t.Errorf("%.10s: error code %d, want a message with %q", regex, r.ErrorCode, want)
		}
	}
}

func TestAResponseThatRepeatsAnOverlongNameKeepsItsErrorCode(t *testing.T) {
	t.Parallel()
	a := testcluster.NewCaller(t)
	id := strings.Repeat("g", 40000)
	req := &kmsg.DeleteGroupsRequest{Version: 2, Groups: []string{testcluster.Placeholder}}
	r := a.CallWith(req, id).(*kmsg.DeleteGroupsResponse)
	if len(r.Groups) != 1 || r.Groups[0].ErrorCode == 0 || r.Groups[0].Group != id[:math.MaxInt16] {
		t.Errorf("the response has %d groups: %.100v", len(r.Groups), r.Groups)
	}
}
