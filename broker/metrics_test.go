package broker

import (
	"fmt"
	"io"
	"strconv"
	"strings"
	"testing"
	"time"

	"millrace/netpoll"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// partitionMetrics are the figures of a broker's partitions and groups by name and labels.
func partitionMetrics(t *testing.T, b *Broker) map[string]int64 {
	t.Helper()
	var page strings.Builder
	b.WritePartitionMetrics(testContext(t), &page)
	out := map[string]int64{}
	for line := range strings.Lines(page.String()) {
		if strings.HasPrefix(line, "# ") {
			continue
		}
		at := strings.LastIndexByte(line, ' ')
		value, err := strconv.ParseInt(strings.TrimSpace(line[at+1:]), 10, 64)
		if _, twice := out[line[:at]]; err != nil || twice {
			t.Errorf("line %q: twice %t, %v", line, twice, err)
		}
		out[line[:at]] = value
	}
	return out
}

func commitOffset(t *testing.T, c *kgo.Client, group, topic string, partition int32, offset int64) {
	t.Helper()
	var o kadm.Offsets
	o.AddOffset(topic, partition, offset, -1)
	if err := kadm.NewClient(c).CommitAllOffsets(testContext(t), group, o); err != nil {
		t.Fatal(err)
	}
}

func TestMetricsOfPartitionsAndGroups(t *testing.T) {
	b, _ := startBroker(t, t.TempDir())
	c := client(t, b)
	produceN(t, c, "orders", 0, 20)
	commitOffset(t, c, "billing", "orders", 0, 15)
	commitOffset(t, c, "odd \"\\\n\xff", "orders", 0, 30) // further than there are records
	got := partitionMetrics(t, b)
	for name, want := range map[string]int64{
		`millrace_partition_log_end_offset{topic="orders",partition="0"}`:                                  20,
		`millrace_partition_high_watermark{topic="orders",partition="0"}`:                                  20,
		`millrace_partition_log_start_offset{topic="orders",partition="0"}`:                                0,
		`millrace_group_committed_offset{group="billing",topic="orders",partition="0"}`:                    15,
		`millrace_group_lag{group="billing",topic="orders",partition="0"}`:                                 5,
		`millrace_group_committed_offset{group="odd \"\\\n` + "\uFFFD" + `",topic="orders",partition="0"}`: 30,
		`millrace_group_lag{group="odd \"\\\n` + "\uFFFD" + `",topic="orders",partition="0"}`:              0,
	} {
		if v, ok := got[name]; !ok || v != want {
			t.Errorf("%s is %d (%t), not %d", name, v, ok, want)
		}
	}
	if got[`millrace_partition_size_bytes{topic="orders",partition="0"}`] < 20 {
		t.Error("20 records take no room")
	}
}

// Whatever leads or coordinates where: each partition and each offset is told by one broker, and the lag is always known.
func TestEveryPartitionAndOffsetOfAClusterIsToldOnce(t *testing.T) {
	f := newFleet(t, 1, 2, 3)
	f.start(bootstrap, 1, 2, 3)
	c := f.client(1, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	const partitions, groups = 4, 6
	f.create(1, newTopicRequest("orders", partitions, 1))
	for p := range int32(partitions) {
		for range 10 {
			if err := c.ProduceSync(testContext(t), &kgo.Record{Topic: "orders", Partition: p, Value: []byte("x")}).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
		for g := range groups {
			commitOffset(t, c, fmt.Sprint("group-", g), "orders", p, int64(g))
		}
	}
	told := map[string]int{}
	all := map[string]int64{}
	for id := range f.nodes {
		for name, v := range partitionMetrics(t, f.b(id)) {
			told[name]++
			all[name] = v
		}
	}
	for p := range partitions {
		name := fmt.Sprintf("millrace_partition_high_watermark{topic=\"orders\",partition=\"%d\"}", p)
		if told[name] != 1 || all[name] != 10 {
			t.Errorf("%s: told %d times, %d", name, told[name], all[name])
		}
		for g := range groups {
			name := fmt.Sprintf("millrace_group_lag{group=\"group-%d\",topic=\"orders\",partition=\"%d\"}", g, p)
			if told[name] != 1 || all[name] != int64(10-g) {
				t.Errorf("%s: told %d times, %d", name, told[name], all[name])
			}
		}
	}
}

func TestLatencyOfFetchLeavesOutTheWait(t *testing.T) {
	b, _ := startBroker(t, t.TempDir())
	produceN(t, client(t, b), "orders", 0, 20)
	// Requests are counted when their turn ends, a moment after their answers.
	answered := func(k netpoll.LatencyKind) (l netpoll.Latency) {
		eventually(t, "the time of a request", func() bool { l = b.net.Latency(k); return l != netpoll.Latency{} })
		return l
	}
	if answered(latencyProduce).Sum <= 0 {
		t.Error("producing took no time")
	}
	const wait = 500 * time.Millisecond
	req := fetchOf(12, "orders", 0)
	req.MaxWaitMillis, req.Topics[0].Partitions[0].FetchOffset = int32(wait.Milliseconds()), 20
	c := dialRaw(t, b)
	began := time.Now()
	c.fetch(req, 30*time.Second)
	counted := answered(latencyFetch).Sum
	// However slow the machine is: the rest of the time may have been the broker's.
	if all := time.Since(began); counted > all-wait/2 {
		t.Errorf("%v of %v were counted, with a wait of %v", counted, all, wait)
	}
}

func TestScrapeAllocatesNothingForEachPartition(t *testing.T) {
	b, _ := startBroker(t, t.TempDir())
	scrape := func() float64 { return testing.AllocsPerRun(10, func() { b.WriteMetrics(io.Discard) }) }
	const partitions = 500
	before := scrape()
	if _, err := kadm.NewClient(client(t, b)).CreateTopic(testContext(t), partitions, 1, nil, "wide"); err != nil {
		t.Fatal(err)
	}
	if after := scrape(); after > before+partitions/2 {
		t.Errorf("%v allocations with %d partitions, %v without", after, partitions, before)
	}
}
