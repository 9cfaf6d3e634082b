package wire

import (
	"math/rand/v2"
	"reflect"
	"testing"

	"millrace/broker/protocol/wire/requesttest"
	"millrace/internal/testkit/testseed"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// What a shape walks over is exactly what the encoder writes, for every request of a client that kmsg decodes.
func TestShapesAreThoseOfTheEncoder(t *testing.T) {
	seed := testseed.Get(t)
	rng := rand.New(rand.NewPCG(seed, 3))
	for key := range int16(kmsg.MaxKey + 1) {
		req := kmsg.RequestForKey(key)
		if req == nil || hasOddTags(kmsg.Key(key)) {
			continue
		}
		for version := range req.MaxVersion() + 1 {
			s := ShapeOf(key, version)
			for range 20 {
				checkShape(t, rng, s, key, version)
			}
		}
	}
}

// hasOddTags reports requests with structs or lists in tagged fields, which have no shape. FetchReader reads the first of them, and
// Kafka's nodes send the others to each other.
func hasOddTags(key kmsg.Key) bool {
	switch key {
	case kmsg.Fetch, kmsg.FetchSnapshot, kmsg.BrokerRegistration, kmsg.BrokerHeartbeat, kmsg.Vote, kmsg.BeginQuorumEpoch, kmsg.EndQuorumEpoch:
		return true
	}
	return false
}

func checkShape(t *testing.T, rng *rand.Rand, s *Shape, key, version int16) {
	t.Helper()
	req := kmsg.RequestForKey(key)
	requesttest.Fill(rng, reflect.ValueOf(req).Elem())
	req.SetVersion(version)
	body, flexible := req.AppendTo(nil), req.IsFlexible()
	w := shapeWalk{r: NewReader(body), flexible: flexible, left: shapeBytesMax}
	if !w.walk(s) || w.r.Left() != 0 {
		t.Fatalf("%s version %d: %d of %d bytes are left, of %+v", kmsg.NameForKey(key), version, w.r.Left(), len(body), req)
	}
	if err := s.Check(body, flexible); err != nil {
		t.Fatalf("%s version %d: %v", kmsg.NameForKey(key), version, err)
	}
	if len(body) == 0 {
		return
	}
	if cut := body[:rng.IntN(len(body))]; s.Check(cut, flexible) == nil && key != 18 {
		if err := req.ReadFrom(cut); err != nil {
			t.Fatalf("%s version %d: %d of %d bytes pass", kmsg.NameForKey(key), version, len(cut), len(body))
		}
	}
}
