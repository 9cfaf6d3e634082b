package load

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/tools/test/chaos/history"
)

// Member joins a group, reads for a while, leaves, and repeats that.
type Member struct {
	Group string

	number int32
	stays  bool // stays in the group until the end, so that the group is never empty for long
	target *Target
	random *rand.Rand
	belong func(ctx, spell context.Context) error // joins, reads until spell ends, and leaves; ctx is the whole run
	polls  int64

	positions
}

// NewMember returns a member. The one with number 0 does not leave the group.
func NewMember(t *Target, group string, n int, seed uint64) *Member {
	m := newMember(t, group, FirstMember, n, seed)
	m.belong = m.read
	return m
}

func newMember(t *Target, group string, first, n int, seed uint64) *Member {
	return &Member{Group: group, number: int32(first + n), stays: n == 0, target: t, random: rand.New(rand.NewPCG(seed, uint64(first+n)))}
}

// The time for which a member stays in its group, and the pause until it joins again.
const (
	memberMin = 3 * time.Second
	memberMax = 15 * time.Second
	awayMax   = 3 * time.Second
)

// Run joins and leaves until ctx ends. When staying has ended, members no longer leave.
func (m *Member) Run(ctx, staying context.Context) error {
	for ctx.Err() == nil {
		spell, leave := context.WithCancel(ctx)
		enough := time.AfterFunc(memberMin+time.Duration(m.random.Int64N(int64(memberMax-memberMin))), func() {
			if !m.stays && staying.Err() == nil {
				leave()
			}
		})
		err := m.belong(ctx, spell)
		enough.Stop()
		leave()
		if err != nil {
			return err
		}
		select {
		case <-ctx.Done():
		case <-time.After(time.Duration(m.random.Int64N(int64(awayMax)))):
		}
	}
	return nil
}

// read joins with a client in this process and reads until spell ends.
func (m *Member) read(ctx, spell context.Context) error {
	client, err := m.join()
	if err != nil {
		return err
	}
	for spell.Err() == nil {
		m.poll(ctx, client)
	}
	leave(ctx, client)
	return nil
}

// leaveMax is the time limit for leaving at the end of the run. Without a coordinator the client would retry forever.
const leaveMax = 10 * time.Second

func leave(ctx context.Context, client *kgo.Client) {
	left := make(chan struct{})
	go func() { client.CloseAllowingRebalance(); close(left) }()
	select {
	case <-left:
		return
	case <-ctx.Done():
	}
	select {
	case <-left:
	case <-time.After(leaveMax):
	}
}

func (m *Member) join() (*kgo.Client, error) {
	return m.target.client(append(consuming(), kgo.ConsumerGroup(m.Group), kgo.ConsumeTopics(m.target.Topics...), kgo.BlockRebalanceOnPoll(),
		kgo.AutoCommitInterval(300*time.Millisecond), kgo.SessionTimeout(6*time.Second), kgo.HeartbeatInterval(500*time.Millisecond), kgo.RebalanceTimeout(10*time.Second),
		kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, assigned map[string][]int32) {
			for topic, partitions := range assigned {
				for _, p := range partitions {
					m.target.Recorder.Add(history.Event{Kind: history.Assign, Client: m.number, Where: history.Where{Topic: topic, Partition: p}, Text: m.Group})
				}
			}
		}))...)
}

func (m *Member) poll(ctx context.Context, client *kgo.Client) {
	m.polls++
	polling, cancel := context.WithTimeout(ctx, 500*time.Millisecond)
	defer cancel()
	events := shown(client.PollFetches(polling), m.number, m.polls, history.Poll)
	m.target.Recorder.Add(events...)
	for i := range events {
		if events[i].Kind == history.Poll {
			m.passed(events[i].Where, events[i].Offset)
		}
	}
	client.AllowRebalance()
}
