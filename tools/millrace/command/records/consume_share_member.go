package records

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/broker/config/clientconfig"
	"millrace/tools/millrace/command/connect"
)

// shareMember is a member of a share group (KIP-932) that has one fetch in flight at a time. The share consumer of
// franz-go cannot take its place: its limit of records is fixed for the life of the client, and it may fetch ahead.
// A shareMember is used by one goroutine.
type shareMember struct {
	client    *kgo.Client
	group, id string
	topics    []string
	timeout   time.Duration // of one request

	coordinator   *kgo.Broker // nil: not known
	epoch         int32       // 0: not a member
	assigned      []kmsg.ShareGroupHeartbeatResponseAssignmentTopicPartition
	nextHeartbeat time.Time

	topicNames map[[16]byte]string
	sessions   map[int32]*shareSession // by the broker that leads their partitions
	turn       int                     // counts fetches, so that the brokers take turns
	empty      int                     // fetches since the last one that brought records
}

const (
	// shareWait is how long all brokers together may hold a round of fetches. An interrupt waits for the fetch in flight.
	shareWait = 500 * time.Millisecond
	// shareBackoff is the pause after a retriable error, and between heartbeats while no partition is assigned.
	shareBackoff = 250 * time.Millisecond
)

func newShareMember(client *kgo.Client, group string, topics []string, timeout time.Duration) *shareMember {
	return &shareMember{client: client, group: group, id: rand.Text(), topics: topics, timeout: timeout, sessions: map[int32]*shareSession{}}
}

// acquire fetches at most limit records from the next broker. The result is empty if that broker has none, after a
// retriable error, and when ctx has ended. The caller acknowledges the result before it calls acquire again.
func (m *shareMember) acquire(ctx context.Context, limit int32) (acquired, error) {
	var got acquired
	var err error
	if !time.Now().Before(m.nextHeartbeat) {
		err = m.refresh(ctx)
	}
	if err == nil && len(m.sessions) > 0 && ctx.Err() == nil {
		if got, err = m.fetch(ctx, limit); err == nil && !got.stale {
			return got, nil
		}
	}
	if err != nil && ctx.Err() == nil && !isPassing(err) {
		return got, err
	}
	m.nextHeartbeat = time.Time{}
	if len(got.ranges) == 0 {
		select {
		case <-ctx.Done():
		case <-time.After(shareBackoff):
		}
	}
	return got, nil
}

// isPassing reports whether a member tries again after err: brokers restart, and leaders and coordinators move.
func isPassing(err error) bool {
	_, network := errors.AsType[*net.OpError](err)
	_, closed := errors.AsType[*kgo.ErrFirstReadEOF](err)
	return network || closed || clientconfig.CutOff(err) || kerr.IsRetriable(err) || kgo.IsRetryableBrokerErr(err) ||
		errors.Is(err, context.DeadlineExceeded) || errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.FencedMemberEpoch)
}

// refresh sends a heartbeat and looks up the leaders of the assigned partitions.
func (m *shareMember) refresh(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, m.timeout)
	defer cancel()
	led, err := m.leaders(ctx) // first, because it names a topic that the client may not see
	if err != nil {
		return err
	}
	if err := m.heartbeat(ctx); err != nil {
		m.coordinator = nil
		return err
	}
	places := map[int32][]sharePlace{}
	for _, t := range m.assigned {
		for _, p := range slices.Sorted(slices.Values(t.Partitions)) {
			if leader, ok := led[sharePlace{t.TopicID, p}]; ok {
				places[leader] = append(places[leader], sharePlace{t.TopicID, p})
			} else {
				m.nextHeartbeat = time.Now().Add(shareBackoff)
			}
		}
	}
	for broker, s := range m.sessions {
		if !slices.Equal(s.places, places[broker]) {
			m.closeSession(ctx, s)
			delete(m.sessions, broker)
		}
	}
	for broker, at := range places {
		if m.sessions[broker] == nil {
			m.sessions[broker] = &shareSession{broker: m.client.Broker(int(broker)), places: at}
		}
	}
	return nil
}

// leaders returns the leader of each partition of the subscribed topics that has one.
func (m *shareMember) leaders(ctx context.Context) (map[sharePlace]int32, error) {
	req := kmsg.NewPtrMetadataRequest()
	for _, name := range m.topics {
		t := kmsg.NewMetadataRequestTopic()
		t.Topic = &name
		req.Topics = append(req.Topics, t)
	}
	resp, err := req.RequestWith(ctx, m.client)
	if err != nil {
		return nil, err
	}
	led := map[sharePlace]int32{}
	m.topicNames = map[[16]byte]string{}
	for _, t := range resp.Topics {
		if t.Topic == nil {
			continue
		}
		if err := kerr.ErrorForCode(t.ErrorCode); err != nil && !kerr.IsRetriable(err) {
			return nil, fmt.Errorf("%s: %w", *t.Topic, err)
		}
		m.topicNames[t.TopicID] = *t.Topic
		for _, p := range t.Partitions {
			if p.Leader >= 0 {
				led[sharePlace{t.TopicID, p.Partition}] = p.Leader
			}
		}
	}
	return led, nil
}

// heartbeat joins the group or stays in it, and takes the assignment.
func (m *shareMember) heartbeat(ctx context.Context) error {
	if m.coordinator == nil {
		found := kadm.NewClient(m.client).FindGroupCoordinators(ctx, m.group)[m.group]
		if found.Err != nil {
			return found.Err
		}
		m.coordinator = m.client.Broker(int(found.NodeID))
	}
	req := kmsg.NewPtrShareGroupHeartbeatRequest()
	req.GroupID, req.MemberID, req.MemberEpoch, req.SubscribedTopicNames = m.group, m.id, m.epoch, m.topics
	resp, err := req.RequestWith(ctx, m.coordinator)
	if err != nil {
		return err
	}
	switch err := connect.RefusedBecause(resp.ErrorCode, resp.ErrorMessage); {
	case errors.Is(err, kerr.GroupIDNotFound) && m.epoch == 0: // joining creates a share group, unless the name is taken
		return fmt.Errorf("%s is a group of another type, not a share group: read a consumer group with --group, or give --share another name (%w)", m.group, err)
	case errors.Is(err, kerr.GroupIDNotFound), errors.Is(err, kerr.UnknownMemberID), errors.Is(err, kerr.FencedMemberEpoch):
		m.epoch, m.assigned = 0, nil
		return kerr.UnknownMemberID
	case err != nil:
		return err
	}
	if m.epoch = resp.MemberEpoch; resp.Assignment != nil {
		m.assigned = resp.Assignment.TopicPartitions
	}
	m.nextHeartbeat = time.Now().Add(time.Duration(resp.HeartbeatIntervalMillis) * time.Millisecond)
	return nil
}

// nextSession returns the session whose turn it is, and how long its broker may wait for records. An idle broker must
// not slow down a busy one, so no fetch waits until all other brokers have been asked in vain.
func (m *shareMember) nextSession() (*shareSession, time.Duration) {
	brokers := slices.Sorted(maps.Keys(m.sessions))
	m.turn++
	s := m.sessions[brokers[m.turn%len(brokers)]]
	if m.empty < len(brokers)-1 {
		return s, 0
	}
	return s, shareWait / time.Duration(len(brokers))
}

// leave closes the sessions and leaves the group. After a failure the brokers drop the member when its session times out.
func (m *shareMember) leave(ctx context.Context) {
	for _, s := range m.sessions {
		s.acknowledging.Wait()
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), leaveTimeout)
	defer cancel()
	for _, s := range m.sessions {
		m.closeSession(ctx, s)
	}
	if m.coordinator != nil {
		req := kmsg.NewPtrShareGroupHeartbeatRequest()
		req.GroupID, req.MemberID, req.MemberEpoch = m.group, m.id, -1
		_, _ = req.RequestWith(ctx, m.coordinator)
	}
}
