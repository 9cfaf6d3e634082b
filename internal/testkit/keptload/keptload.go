package keptload

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/internal/testkit/process"
)

const settings = `millrace.commit.max.bytes=524288
millrace.wal.file.bytes=2097152
millrace.wal.bytes=33554432
millrace.wal.keep.batch.bytes=512
millrace.wal.keep.bytes.per.second=65536
millrace.wal.erase.ms=120000
log.retention.check.interval.ms=1000
`

// Flags writes the settings to a file in dir, and returns the flags of a broker that uses them.
func Flags(dir string) ([]string, error) {
	path := filepath.Join(dir, "kept.properties")
	return []string{"--config", path}, os.WriteFile(path, []byte(settings), 0o600)
}

const (
	// The load writes a record of recordBytes every recordPause, and replaces a topic every topicLife.
	recordBytes = 100 << 10
	recordPause = 20 * time.Millisecond
	topicLife   = 5 * time.Second
	partitions  = 2
	expiring    = "kept-expiring"
)

// Load is the load on one cluster. Its records are not verified, and its requests may fail.
type Load struct {
	Seeds    []string // host:port of Kafka
	Admins   []string // host:port of the admin addresses
	Replicas int16

	samples, keeping int // scrapes of a broker's metrics, and those at which segments pointed into kept files
}

// Run writes and deletes until ctx ends.
func (l *Load) Run(ctx context.Context) error {
	var watching sync.WaitGroup
	defer watching.Wait()
	watching.Go(func() { process.Scrape(ctx, l.Admins, l.count) })
	for n := 0; ctx.Err() == nil; n++ {
		if err := l.fill(ctx, fmt.Sprintf("kept-doomed-%d", n%2)); err != nil {
			return err
		}
	}
	return nil
}

// fill creates a topic again, and writes to it and to the expiring one for topicLife.
func (l *Load) fill(ctx context.Context, doomed string) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(l.Seeds...), kgo.DisableClientMetrics(), kgo.DisableIdempotentWrite(), kgo.AlwaysRetryEOF(),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MaxBufferedRecords(50),
		kgo.MetadataMinAge(50*time.Millisecond), kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond }))
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, topicLife)
	defer cancel()
	admin := kadm.NewClient(client)
	limits := map[string]*string{"retention.bytes": new("4194304"), "segment.bytes": new("2097152")}
	_, _ = admin.DeleteTopic(ctx, doomed)
	_, _ = admin.CreateTopics(ctx, partitions, l.Replicas, limits, doomed, expiring)
	value := make([]byte, recordBytes)
	tick := time.NewTicker(recordPause)
	defer tick.Stop()
	for n := 0; ; n++ {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
			client.TryProduce(ctx, &kgo.Record{Topic: []string{expiring, doomed}[n%2], Partition: int32(n / 2 % partitions), Value: value}, nil)
		}
	}
}

// count takes one scrape. A broker that is still starting has no metrics of shards.
func (l *Load) count(metrics io.Reader) {
	live, shards := int64(0), false
	for lines := bufio.NewScanner(metrics); lines.Scan(); {
		name, rest, _ := strings.Cut(lines.Text(), "{")
		_, value, _ := strings.Cut(rest, "} ")
		n, _ := strconv.ParseInt(value, 10, 64)
		switch name {
		case "millrace_shard_kept_bytes":
			live, shards = live+n, true
		case "millrace_shard_kept_dead_bytes":
			live -= n
		}
	}
	if shards {
		l.samples++
	}
	if live > 0 {
		l.keeping++
	}
}

// Verdict says how much of the run had kept batches, and fails if that was less than a quarter. Run must have returned.
func (l *Load) Verdict() (string, error) {
	text := fmt.Sprintf("segments pointed into kept files at %d of %d looks", l.keeping, l.samples)
	if l.keeping == 0 || l.keeping*4 < l.samples {
		return text, errors.New(text + ": the run does not test them")
	}
	return text, nil
}
