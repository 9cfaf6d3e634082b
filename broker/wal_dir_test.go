package broker_test

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"millrace/broker"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A directory with records gets a disk for its log, and loses none of them; without that disk it does not start.
func TestLogMovesToADiskOfItsOwn(t *testing.T) {
	t.Parallel()
	dir, log := t.TempDir(), filepath.Join(t.TempDir(), "log")
	on := func(place string) func(*broker.Options) {
		return func(o *broker.Options) {
			if place != "" {
				o.Config = testcluster.Config(t, "millrace.wal.dir", place)
			}
		}
	}
	produced := 0
	for _, place := range []string{"", log, "", dir} {
		b, stop := testcluster.StartBroker(t, dir, on(place))
		testcluster.ProduceN(t, testcluster.Client(t, b), "t", produced, 100)
		produced += 100
		testcluster.ConsumeAll(t, testcluster.Client(t, b, kgo.ConsumeTopics("t")), produced)
		stop()
		if _, err := os.Stat(filepath.Join(log, "shard-000", "wal-000001")); (err == nil) != (produced == 200 || produced == 300) {
			t.Errorf("after %d records, with millrace.wal.dir=%q: %v", produced, place, err)
		}
	}
	refused := func(words string) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		if b, err := broker.Start(ctx, broker.Options{DataDir: dir, NodeID: 1, Listeners: testcluster.AnyPort, Config: testcluster.Config(t)}); err == nil || !strings.Contains(err.Error(), words) {
			t.Errorf("started: %t, %v; want %q", b != nil, err, words)
		}
	}
	_, stop := testcluster.StartBroker(t, dir, on(log))
	stop()
	if err := os.Rename(log, log+"-unmounted"); err != nil {
		t.Fatal(err)
	}
	refused("is its disk mounted?")
	if err := os.Rename(log+"-unmounted", log); err != nil {
		t.Fatal(err)
	}
	// The same where a disk is mounted on the folder itself.
	shard := filepath.Join(log, "shard-000")
	if err := os.Rename(shard, shard+"-unmounted"); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(shard, 0o755); err != nil {
		t.Fatal(err)
	}
	refused("is its disk mounted?")
	if err := os.Remove(shard); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(shard+"-unmounted", shard); err != nil {
		t.Fatal(err)
	}
	b, stop := testcluster.StartBroker(t, dir)
	testcluster.ConsumeAll(t, testcluster.Client(t, b, kgo.ConsumeTopics("t")), produced)
	stop()
	// If it is lost, what has reached the segments is there: after a clean stop that is all.
	if err := os.RemoveAll(log); err != nil {
		t.Fatal(err)
	}
	refused("is its disk mounted?")
	if r := repairDir(t, dir); len(r.Lost) != 1 || r.Lost[0].Topic != "t" || r.Lost[0].From != int64(produced) {
		t.Errorf("lost: %+v", r.Lost)
	}
	b, _ = testcluster.StartBroker(t, dir)
	testcluster.ConsumeAll(t, testcluster.Client(t, b, kgo.ConsumeTopics("t")), produced)
	testcluster.ProduceN(t, testcluster.Client(t, b), "t", produced, 1)
}
