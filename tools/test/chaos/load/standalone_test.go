package load

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/internal/testkit/testrecords"
	"millrace/tools/test/chaos/history"
)

// finds runs a client until the checker reports a violation, which must be of this rule.
func (s *sandbox) finds(want history.Rule, client func(context.Context) error) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	var running sync.WaitGroup
	running.Go(func() {
		if err := client(ctx); err != nil && ctx.Err() == nil {
			s.t.Error(err)
		}
	})
	select {
	case <-s.recorder.Broken():
	case <-ctx.Done():
	}
	cancel()
	running.Wait()
	if violations, _, err := s.recorder.Abandon(); err != nil || len(violations) == 0 || violations[0].Rule != want {
		s.t.Errorf("found %v (%v), want %s", violations, err, want)
	}
}

// pretend answers every request with this key with an empty response that change has filled, and executes none.
func pretend[Request kmsg.Request, Response kmsg.Response](s *sandbox, key kmsg.Key, change func(Request, Response)) {
	s.cluster.ControlKey(int16(key), func(req kmsg.Request) (kmsg.Response, error, bool) { // kfake's order
		s.cluster.KeepControl()
		resp := req.ResponseKind()
		change(req.(Request), resp.(Response))
		return resp, nil, true
	})
}

func TestAForgottenTopicIsFound(t *testing.T) {
	s := newSandbox(t)
	pretend(s, kmsg.CreateTopics, func(req *kmsg.CreateTopicsRequest, resp *kmsg.CreateTopicsResponse) {
		resp.Topics = []kmsg.CreateTopicsResponseTopic{{Topic: req.Topics[0].Topic}}
	})
	s.finds(history.LostTopic, (&Churner{Target: s.target}).Run)
}

func TestAForgottenDeletionIsFound(t *testing.T) {
	s := newSandbox(t)
	pretend(s, kmsg.DeleteTopics, func(req *kmsg.DeleteTopicsRequest, resp *kmsg.DeleteTopicsResponse) {
		resp.Topics = []kmsg.DeleteTopicsResponseTopic{{Topic: req.Topics[0].Topic}}
	})
	s.finds(history.RevivedTopic, (&Churner{Target: s.target}).Run)
}

func TestAForgottenCommitIsFound(t *testing.T) {
	s := newSandbox(t)
	pretend(s, kmsg.OffsetCommit, func(req *kmsg.OffsetCommitRequest, resp *kmsg.OffsetCommitResponse) {
		topic := req.Topics[0]
		resp.Topics = []kmsg.OffsetCommitResponseTopic{{Topic: topic.Topic, TopicID: topic.TopicID, Partitions: []kmsg.OffsetCommitResponseTopicPartition{{}}}}
	})
	s.finds(history.CommitBack, (&Committer{Target: s.target}).Run)
}

func TestACommitThatNobodySentIsFound(t *testing.T) {
	s := newSandbox(t)
	offsets := kadm.Offsets{}
	offsets.AddOffset("b", 0, 1000, -1)
	if err := kadm.NewClient(s.client()).CommitAllOffsets(t.Context(), "commits-0", offsets); err != nil {
		t.Fatal(err)
	}
	s.finds(history.Unsent, (&Committer{Target: s.target}).Run)
}

func (s *sandbox) client() *kgo.Client {
	s.t.Helper()
	client, err := s.target.client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(client.Close)
	return client
}

func TestAnAuditFindsDamage(t *testing.T) {
	value := func(number uint64) []byte {
		v := make([]byte, 40)
		testrecords.Put(v, testrecords.New(1, number))
		return v
	}
	changed := value(1)
	changed[20] ^= 1
	for name, c := range map[string]struct {
		stored [][]byte // where records 0 and 1 were acknowledged
		want   history.Rule
	}{
		"a missing record":  {[][]byte{value(0)}, history.ListBack},
		"another record":    {[][]byte{value(0), value(0)}, history.Inconsistent},
		"changed bytes":     {[][]byte{value(0), changed, value(1)}, history.Unsent},
		"a value too short": {[][]byte{[]byte("x"), value(1)}, history.Unsent},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSandbox(t)
			for i := range 2 {
				sent := history.Event{Kind: history.Send, Client: 1, Where: history.Where{Topic: "a"}, ID: testrecords.New(1, uint64(i)), Acks: history.All}
				acked := sent
				acked.Kind, acked.Offset = history.Ack, int64(i)
				s.recorder.Add(sent, acked)
			}
			client := s.client()
			for _, v := range c.stored {
				if err := client.ProduceSync(t.Context(), &kgo.Record{Topic: "a", Value: v}).FirstErr(); err != nil {
					t.Fatal(err)
				}
			}
			s.finds(c.want, (&Auditor{Target: s.target}).Audit)
		})
	}
}

// producerWithAcksOne runs a producer with acks=1 against a standalone broker whose responses change has edited.
func producerWithAcksOne(t *testing.T, want history.Rule, change func(*kmsg.ProduceResponseTopicPartition)) {
	s := newSandbox(t)
	s.target.Standalone = true
	var acks atomic.Int32
	pretend(s, kmsg.Produce, func(req *kmsg.ProduceRequest, resp *kmsg.ProduceResponse) {
		acks.Store(int32(req.Acks))
		resp.Topics = forget(req).(*kmsg.ProduceResponse).Topics
		for _, topic := range resp.Topics {
			for i := range topic.Partitions {
				change(&topic.Partitions[i])
			}
		}
	})
	p, err := NewProducer(s.target, 3, 0, 100, 1)
	if err != nil {
		t.Fatal(err)
	}
	s.finds(want, func(ctx context.Context) error { p.Run(ctx, ctx); return nil })
	if acks.Load() != 1 {
		t.Errorf("the producer used acks=%d", acks.Load())
	}
}

func TestAStandaloneBrokerMustKeepRecordsWithAcksOne(t *testing.T) {
	producerWithAcksOne(t, history.Inconsistent, func(p *kmsg.ProduceResponseTopicPartition) { p.BaseOffset = 0 })
}

func TestAStandaloneBrokerMustRefuseNoRecord(t *testing.T) {
	producerWithAcksOne(t, history.Harness, func(p *kmsg.ProduceResponseTopicPartition) { p.ErrorCode = kerr.InvalidRecord.Code })
}
