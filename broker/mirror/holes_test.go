package mirror_test

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"millrace/broker"
	"millrace/broker/mirror"
	"millrace/broker/mirror/ledger"
	"millrace/broker/protocol/mirrorapi"
	"millrace/engine/batch"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// holeRig mirrors the topic "t", whose source seems to have compacted some offsets away.
type holeRig struct {
	*mirrorRig
	src      *kgo.Client
	dir      string
	stopHere func()
	removed  atomic.Pointer[[]int64]
	// While withheld is set, the source does not return offset 0, with which each comparison begins.
	withheld atomic.Bool
}

// newHoleRig returns when the keys alice and bob are copied, at the offsets 0 and 1.
func newHoleRig(t *testing.T, policy string) *holeRig {
	r := &holeRig{mirrorRig: newMirrorRig(t), dir: t.TempDir()}
	r.src = testcluster.Client(t, r.source)
	r.removed.Store(new([]int64))
	r.after.Store(new(func(resp *kmsg.FetchResponse) { eachFetched(resp, r.filter) }))
	r.restartHere()
	testcluster.CreateTopic(t, r.src, "t", 1, "cleanup.policy", policy)
	r.write("alice", "bob")
	r.start(mirrorapi.Start{})
	r.awaitEnd(2)
	return r
}

func (r *holeRig) restartHere() {
	if r.stopHere != nil {
		r.stopHere()
	}
	r.here, r.stopHere = testcluster.StartBroker(r.t, r.dir, r.options, func(o *broker.Options) {
		rig := o.Hooks.Mirrors
		o.Hooks.Mirrors = func(m *mirror.Options) { rig(m); m.Timing.Ready = time.Second }
	})
}

func (r *holeRig) filter(p *kmsg.FetchResponseTopicPartition) {
	var kept []byte
	for raw := p.RecordBatches; len(raw) > 0; {
		h, _ := batch.ParseHeader(raw)
		if h.BaseOffset == 0 && r.withheld.Load() {
			break
		}
		if !slices.Contains(*r.removed.Load(), h.BaseOffset) {
			kept = append(kept, raw[:h.Size()]...)
		}
		raw = raw[h.Size():]
	}
	p.RecordBatches = kept
}

// write writes one batch for each key. "-" before a key makes it a tombstone.
func (r *holeRig) write(keys ...string) {
	r.t.Helper()
	for _, key := range keys {
		record := kgo.KeyStringRecord(strings.TrimPrefix(key, "-"), "v")
		if record.Topic = "t"; key[0] == '-' {
			record.Value = nil
		}
		if err := r.src.ProduceSync(testcluster.Context(r.t), record).FirstErr(); err != nil {
			r.t.Fatal(err)
		}
	}
}

// skip writes two keys, of which the copy gets only the second one. The source loses offset 0 too.
func (r *holeRig) skip(skipped, next string) {
	r.t.Helper()
	r.removed.Store(&[]int64{0, 2})
	r.write(skipped, next)
	r.awaitEnd(4)
}

func (r *holeRig) awaitEnd(end int64) {
	r.t.Helper()
	eventually.True(r.t, fmt.Sprint("the copy up to ", end), func() bool {
		p := r.here.Partitions.Get("t", 0)
		return p != nil && p.HighWatermark() == end
	})
}

func (r *holeRig) awaitRefusal(words string) {
	r.t.Helper()
	eventually.True(r.t, "the refusal "+words, func() bool {
		_, err := r.try(mirrorapi.Request{Promote: &mirrorapi.Promote{}})
		if err == nil {
			r.t.Fatal("the topic was switched")
		}
		return strings.Contains(err.Error(), words)
	})
}

func (r *holeRig) awaitSwitch() (out *mirrorapi.Promoted) {
	r.t.Helper()
	eventually.True(r.t, "the switch", func() bool {
		resp, err := r.try(mirrorapi.Request{Promote: &mirrorapi.Promote{}})
		out = resp.Promoted
		return err == nil
	})
	return out
}

// The policy delete stands for a source that was compacted only for a time.
func TestMirrorThatMissedATombstoneIsCopiedAnew(t *testing.T) {
	for _, policy := range []string{"compact", "delete"} {
		t.Run(policy, func(t *testing.T) {
			t.Parallel()
			r := newHoleRig(t, policy)
			r.skip("-alice", "carol")
			r.awaitRefusal("millrace mirror start old --topics t --accept-loss")
			r.awaitProblem("t-0 is stopped: the source removed tombstones or transaction markers among offsets 2 to 2")
			r.start(mirrorapi.Start{AcceptLoss: true})
			r.awaitSwitch()
			if got := batchesOf(r.here, "t", 0)[1:]; slices.Contains(got, batchesOf(r.source, "t", 0)[1]) || len(got) < 2 {
				t.Errorf("the copy has the deleted key, or lacks the others: %v", got)
			}
		})
	}
}

func TestMirrorRemembersThatAHoleIsHarmless(t *testing.T) {
	t.Parallel()
	r := newHoleRig(t, "compact")
	r.skip("alice", "alice")
	eventually.True(t, "the ledger", func() bool {
		img := r.here.Meta.Image()
		all := ledger.VerifiedOf(img.Mirror("old"), img.Topic("t").ID, 0)
		return len(all) == 1 && all[0].Offset >= 3
	})
	r.removed.Store(new([]int64))
	r.withheld.Store(true)
	r.restartHere()
	if out := r.awaitSwitch(); len(out.LeftBehind) > 0 {
		t.Errorf("%+v", out.LeftBehind)
	}
}

// Without its statements in the ledger, the mirror is one that 0.8.0 has begun.
func TestMirrorRemembersAHoleThatItCouldNotVerify(t *testing.T) {
	for _, statements := range []bool{true, false} {
		t.Run(fmt.Sprint("statements ", statements), func(t *testing.T) {
			t.Parallel()
			r := newHoleRig(t, "delete")
			r.withheld.Store(true)
			r.skip("-alice", "carol")
			if !statements {
				book := ledger.Book{Mirror: "old", Image: r.here.Meta.Image, Propose: r.here.View.ProposeItems}
				if err := book.Change(testcluster.Context(t), ledger.Section("V").Keys(book.Image().Mirror("old")), nil); err != nil {
					t.Fatal(err)
				}
			}
			r.restartHere()
			r.awaitRefusal("its keys are not compared with the source's yet")
			if got := r.status().Topics[0]; got.Unverified != 1 || got.State != mirrorapi.Copying {
				t.Errorf("%+v", got)
			}

			r.takeDown()
			const warning = "The keys of t-0 are not verified"
			for _, dryRun := range []bool{true, false} {
				out := r.do(mirrorapi.Request{Promote: &mirrorapi.Promote{AcceptLoss: true, DryRun: dryRun}}).Promoted
				if !out.Losses[0].Unverified || !slices.ContainsFunc(out.LeftBehind, func(p mirrorapi.Problem) bool { return strings.Contains(p.Text, warning) }) {
					t.Errorf("dry run %t: %+v", dryRun, out)
				}
			}
			r.awaitProblem(warning)
		})
	}
}

func TestMirrorDeletesWhatTheSourceDeletedWithATombstoneBeforeItsSwitch(t *testing.T) {
	t.Parallel()
	r := newHoleRig(t, "compact,delete")
	r.takeDown()
	r.write("-alice", "carol")
	r.trimSource("t", 3)
	r.down.Store(false)
	r.awaitSwitch()
	if start := r.here.Partitions.Get("t", 0).Log().LogStartOffset(); start != 3 {
		t.Errorf("the log starts at %d", start)
	}
}
