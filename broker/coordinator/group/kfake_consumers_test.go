package group

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"millrace/broker/coordinator/group/record"
	"millrace/internal/testkit/testseed"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The second opinion on groups of KIP-848: the same consumers send the same heartbeats to franz-go's fake broker. Both must refuse the
// same ones, and in the end give each consumer equally many partitions.
//
// Where the two differ on purpose the consumers keep away from it: kfake has other errors for groups that do not exist.
func TestConsumersAreAnsweredAsByKfake(t *testing.T) {
	if testing.Short() {
		t.Skip("talks over sockets")
	}
	fake := startKfake(t)
	for seed := range testseed.Range(t, 20) {
		t.Run("twins", func(t *testing.T) { playConsumerTwins(t, fake, seed) })
	}
}

func playConsumerTwins(t *testing.T, fake kfakeBroker, seed uint64) {
	rng := rand.New(rand.NewPCG(seed, 1))
	n := 1 + rng.IntN(3)
	k := fake.connect(t, n)
	ask := func(player int, req kmsg.Request) kmsg.Response {
		k.send(player, req)
		r := k.await(player, 5*time.Second)
		if r == nil {
			t.Fatalf("kfake does not answer %+v", req)
		}
		return r
	}
	meta := kmsg.NewPtrMetadataRequest()
	meta.Version = 12
	ids := map[string]record.TopicID{}
	for _, topic := range ask(0, meta).(*kmsg.MetadataResponse).Topics {
		ids[*topic.Topic] = topic.TopicID
	}

	w := newConsumerWorld(t)
	w.setTopic("u", 4)
	var ours, theirs []*reader
	for i := range n {
		a, b := w.reader(fmt.Sprint("k", seed), fmt.Sprint("m", i), "t", "u"), w.reader(fmt.Sprint("k", seed), fmt.Sprint("m", i), "t", "u")
		b.ids = ids
		b.send = func(req *kmsg.ConsumerGroupHeartbeatRequest) *kmsg.ConsumerGroupHeartbeatResponse {
			return ask(i, req).(*kmsg.ConsumerGroupHeartbeatResponse)
		}
		ours, theirs = append(ours, a), append(theirs, b)
	}
	var script []string
	both := func(i int, kind string, f func(r *reader) int16) {
		t.Helper()
		script = append(script, fmt.Sprint(kind, " ", i))
		if have, want := f(ours[i]), f(theirs[i]); have != want {
			t.Fatalf("error %d, kfake %d\nafter %s", have, want, strings.Join(script, ", "))
		}
	}
	for i := range n {
		both(i, "join", (*reader).beat)
	}
	for range 40 {
		i := rng.IntN(n)
		switch kind := rng.IntN(12); {
		case kind < 8:
			both(i, "beat", (*reader).beat)
		case kind == 8:
			both(i, "join again", func(r *reader) int16 { r.restart(); return r.beat() })
		case kind == 9 && i > 0: // the group stays
			both(i, "leave", func(r *reader) int16 { return r.leave(-1) })
			both(i, "come back", (*reader).beat)
		case kind == 10:
			both(i, "later epoch", func(r *reader) int16 {
				req := r.request()
				req.MemberEpoch = 1000
				return r.send(req).ErrorCode
			})
		case kind == 11:
			both(i, "stranger", func(r *reader) int16 {
				req := r.request()
				req.MemberID, req.MemberEpoch = "nobody", 1
				return r.send(req).ErrorCode
			})
		}
	}
	for range 10 {
		for i := range n {
			both(i, "beat", (*reader).beat)
		}
	}
	sizes := func(list []*reader) (all []int) {
		for _, r := range list {
			all = append(all, len(r.owns["t"])+len(r.owns["u"]))
		}
		slices.Sort(all)
		return all
	}
	if have, want := fmt.Sprint(sizes(ours)), fmt.Sprint(sizes(theirs)); have != want {
		t.Errorf("partitions %s, kfake %s\nafter %s", have, want, strings.Join(script, ", "))
	}
}
