package heal_test

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"millrace/broker/cluster/heal"
	"millrace/broker/monitor/health"
	"millrace/broker/protocol/errcode"
	"millrace/broker/tier"
	"millrace/engine/disk/simdisk"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
	"millrace/internal/testkit/testcluster"
)

func TestFindingWithoutACopyIsNamedAndSurvivesARestart(t *testing.T) {
	t.Parallel()
	dir := damagedAlone(t)
	segment := firstSegment(dir, "t")
	before := must.Get(os.ReadFile(segment))
	b, stop := testcluster.StartBroker(t, dir, small(t))
	must.OK(t, b.Healer.Check(t.Context()))
	stop()

	b, stop = testcluster.StartBroker(t, dir, small(t))
	awaitStuck(t, b)
	status := must.Get(b.Operator().StatusOrOwn(t.Context()))
	var text strings.Builder
	b.WriteMetrics(&text)
	fmt.Fprint(&text, health.Problems(&status, time.Now()))
	for _, want := range []string{"t:0 offsets 600 to 799 in " + segment, "log repair --accept-loss --data-dir " + dir, "\nmillrace_partitions_damaged 1\n"} {
		if !strings.Contains(text.String(), want) {
			t.Errorf("metrics and problems lack %q: %v", want, health.Problems(&status, time.Now()))
		}
	}
	if public, _ := health.Public(&status, time.Now()); len(public) != 1 || strings.Contains(public[0], "t:0") || strings.Contains(public[0], dir) {
		t.Errorf("readers without a login see %q", public)
	}
	if stop(); !bytes.Equal(before, must.Get(os.ReadFile(segment))) {
		t.Error("the only copy was changed")
	}

	flipIn(t, filepath.Join(dir, "damage"), 0, 30)
	b, _ = testcluster.StartBroker(t, dir, small(t))
	if must.OK(t, b.Healer.Check(t.Context())); len(b.Healer.Findings()) != 1 {
		t.Errorf("after damage in the file of findings: %+v", b.Healer.Findings())
	}
}

func TestKnownDamageIsNotSent(t *testing.T) {
	t.Parallel()
	must.OK(t, readAroundDamage(t))
}

// readAroundDamage damages a batch that a read has verified, so that only the finding keeps it from being sent.
func readAroundDamage(t *testing.T) error {
	dir := damagedAlone(t)
	flip(t, dir, 3, inValue) // undoes the damage
	b, _ := testcluster.StartBroker(t, dir, small(t))
	c := testcluster.Dial(t, b)
	fetch(c, 0)
	flip(t, dir, 3, inValue)
	must.OK(t, b.Healer.Check(t.Context()))
	before, in, behind := fetch(c, 0).RecordBatches, fetch(c, 700), fetch(c, 800).RecordBatches
	if !bytes.Contains(before, []byte("value 599")) || !bytes.Contains(behind, []byte("value 800")) {
		t.Fatal("intact records are not served")
	}
	if bytes.Contains(before, []byte("value 600")) || in.ErrorCode != errcode.KafkaStorageError {
		return fmt.Errorf("the damaged batch is sent; a read in it has error code %d", in.ErrorCode)
	}
	return nil
}

func TestFirstReadFindsDamageAndDoesNotSendIt(t *testing.T) {
	t.Parallel()
	b, _ := testcluster.StartBroker(t, damagedAlone(t), small(t))
	if before := fetch(testcluster.Dial(t, b), 0).RecordBatches; !bytes.Contains(before, []byte("value 599")) || bytes.Contains(before, []byte("value 600")) {
		t.Error("the read does not end before the damaged batch")
	}
	awaitStuck(t, b)
}

func TestStandaloneBrokerHealsFromTheStore(t *testing.T) {
	t.Parallel()
	dir, tiered := t.TempDir(), testcluster.WithTier(t, t.TempDir())
	b, stop := testcluster.StartBroker(t, dir, tiered)
	testcluster.CreateTopic(t, testcluster.Client(t, b), "t", 1, "remote.storage.enable", "true")
	fill(t, b)
	testcluster.AwaitTier(t, b, "all is uploaded", func(tier.Status) bool { return b.Partitions.Get("t", 0).Stored().End == records })
	want := must.Get(contentOf(b))
	stop()
	flip(t, dir, 3, inValue)
	b, _ = testcluster.StartBroker(t, dir, tiered)
	must.OK(t, b.Healer.Check(t.Context()))
	eventually.True(t, "the segment is healed", func() bool { return b.Healer.Totals().Healed == 1 })
	if !bytes.Equal(must.Get(contentOf(b)), want) {
		t.Error("the log has other batches than before")
	}
}

// A second Healer runs on the broker's logs, with a clock that its background check advances. Each process of it ends at a finding.
func TestBackgroundCheckGoesOnAfterDamageAndRestarts(t *testing.T) {
	t.Parallel()
	dir, topics := t.TempDir(), []string{"a", "b", "c"}
	b, stop := testcluster.StartBroker(t, dir, small(t))
	for _, topic := range topics {
		testcluster.CreateTopic(t, testcluster.Client(t, b), topic, 1)
		testcluster.Dial(t, b).Produce(testcluster.ProduceRequest(topic, -1, testcluster.Batch(20_000)))
	}
	stop()
	for _, topic := range topics {
		flipIn(t, firstSegment(dir, topic), 0, inValue)
	}
	b, _ = testcluster.StartBroker(t, dir, small(t))
	files := simdisk.New(1)
	must.OK(t, files.MkdirAll(dir, 0o700))
	var elapsed atomic.Int64
	// run ends in the first rest after a read.
	run := func() *heal.Healer {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		h := new(heal.Healer)
		h.Open(heal.Options{
			NodeID: b.NodeID, Dirs: b.Dirs, FS: files, Partitions: b.Partitions, Image: b.Meta.Image, Call: heal.OverPort(b.Meta), Logger: b.Log,
			Now: func() time.Time { return time.Unix(1e9, elapsed.Load()) },
			Pause: func(ctx context.Context, d time.Duration) error {
				switch d {
				case heal.Tick:
					<-ctx.Done()
				case time.Minute:
					if ctx.Err() == nil {
						elapsed.Add(int64(20 * time.Minute))
					}
				default:
					cancel()
				}
				return ctx.Err()
			},
		})
		h.Run(ctx)
		return h
	}
	for i := range topics {
		if r := run().Report(); len(r.List) != i+1 || len(r.FailingDirs) != i/2 {
			t.Fatalf("after %d reads: %+v", i+1, r)
		}
	}
	var metrics strings.Builder
	run().WriteMetrics(&metrics)
	// The first pass began after one hour and ended after two.
	began, age := time.Hour+7*24*time.Hour, fmt.Sprintf("} %d\n", (7*24-1)*3600)
	if time.Duration(elapsed.Load()) != began || !strings.Contains(metrics.String(), age) {
		t.Errorf("the second pass began after %v:\n%s", time.Duration(elapsed.Load()), &metrics)
	}
}
