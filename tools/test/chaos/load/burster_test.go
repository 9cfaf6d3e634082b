package load

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/internal/testkit/must"
)

func TestBursterCountsTheRequestsThatItRepeats(t *testing.T) {
	s := newSandbox(t)
	var b Burster
	got, err := b.Send(t.Context(), s.target, 2_000_000, func() error { return nil })
	must.OK(t, err)
	if want := (Burst{Sent: 200, Acked: 200, First: 1}); got != want {
		t.Errorf("a healthy burst: %+v, want %+v", got, want)
	}
	got, err = b.Send(t.Context(), s.target, burstValueMax/2, func() error {
		s.cluster.ControlKey(kmsg.Produce.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
			topic, response := r.(*kmsg.ProduceRequest).Topics[0], r.ResponseKind().(*kmsg.ProduceResponse)
			partition := kmsg.NewProduceResponseTopicPartition()
			partition.ErrorCode = kerr.RequestTimedOut.Code
			response.Topics = []kmsg.ProduceResponseTopic{{Topic: topic.Topic, TopicID: topic.TopicID, Partitions: []kmsg.ProduceResponseTopicPartition{partition}}}
			return response, nil, true
		})
		return nil
	})
	must.OK(t, err)
	if want := (Burst{Sent: 1, Acked: 1, Repeated: 1, First: 202}); got != want {
		t.Errorf("a burst with one timeout: %+v, want %+v", got, want)
	}
}
