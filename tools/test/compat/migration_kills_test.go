package compat

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/broker/protocol/mirrorapi"
	"millrace/internal/testkit/eventually"
)

// switchThroughKills kills a broker of either side when the switch sends a certain request to the source. Producers forward
// their records meanwhile.
func switchThroughKills(t *testing.T, k *kafkaCluster) {
	m := newTarget(t)
	for _, step := range []struct {
		name    string
		request kmsg.Key
		state   string
	}{
		{"check", kmsg.Metadata, mirrorapi.Copying},
		{"ends", kmsg.OffsetForLeaderEpoch, mirrorapi.Closing},
		{"confirmation", kmsg.Metadata, mirrorapi.Closing},
		{"groups", kmsg.OffsetFetch, mirrorapi.Closing},
	} {
		for _, side := range []string{"here", "source"} {
			prefix := "kills-" + step.name + "-" + side
			topics := []string{prefix + "-a", prefix + "-b"}
			loads := beginKillRound(m, k, topics)
			struck, release := make(chan struct{}), make(chan struct{})
			var once sync.Once
			k.gate.before.Store(new(func(key kmsg.Key) {
				if key != step.request {
					return
				}
				if states, _ := m.states(); states[topics[0]] == step.state {
					once.Do(func() { close(struck) })
					<-release
				}
			}))
			outcome := make(chan error, 1)
			go func() { outcome <- promoteUntil(struck, m, prefix+"-*") }()
			select {
			case <-struck:
			case err := <-outcome:
				t.Fatalf("%s: the switch has ended without %s: %v", prefix, step.request.Name(), err)
			}
			k.gate.before.Store(nil)
			if side == "here" {
				m.nodes[1].kill() // it drives the switch, and leads some partitions
				close(release)
				m.nodes[1].start()
			} else {
				k.kill(2)
				close(release)
				k.restart(t, 2)
			}
			t.Logf("%s: the interrupted switch returned: %v", prefix, <-outcome)
			endKillRound(m, k, topics, loads)
		}
	}
}

// promoteUntil runs the switch on the second node. Until struck is closed, it repeats a switch that asks for that: the leaderships of
// the node that the last round has killed return at any time, and a switch ends when a coordinator moves.
func promoteUntil(struck <-chan struct{}, m *target, topics string) (err error) {
	for range 3 {
		if _, err = m.try(1, "promote", "--topics", topics); err == nil || !strings.Contains(err.Error(), "or a new one; repeat the command") {
			break
		}
		select {
		case <-struck:
			return err
		default:
		}
	}
	return err
}

func beginKillRound(m *target, k *kafkaCluster, topics []string) (loads []*load) {
	committed := kadm.Offsets{}
	for _, topic := range topics {
		k.create(m.t, topic, 3)
		committed.AddOffset(topic, 0, 0, -1)
	}
	eventually.Within(m.t, patience, "a commit", func(ctx context.Context) error { return k.admin.CommitAllOffsets(ctx, "kills", committed) })
	m.start(k, strings.Join(topics, ","), "--forward")
	for _, topic := range topics {
		loads = append(loads, startLoad(m.t, m.addr, topic, "forwarded"))
	}
	for _, l := range loads {
		l.progress()
	}
	m.run("promote", "--topics", strings.Join(topics, ","), "--dry-run")
	return loads
}

func endKillRound(m *target, k *kafkaCluster, topics []string, loads []*load) {
	if states, err := m.states(); err != nil || states[topics[0]] != states[topics[1]] && slices.Contains([]string{states[topics[0]], states[topics[1]]}, mirrorapi.Switched) {
		m.t.Fatalf("the switch took some of the topics: %v, %v", states, err)
	}
	m.run("promote", "--topics", strings.Join(topics, ","))
	m.nodes[2].kill() // right after the last step
	m.nodes[2].start()
	for _, l := range loads {
		l.finish()
		verify(m.t, m.addr, l)
	}
	k.awaitISR(m.t, topics[0], 3)
}
