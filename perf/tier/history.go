package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/broker/tier/object"
)

// historyPrefix is the part of the store that has the long history.
const historyPrefix = "history"

// historyRows measures starts, reads and new replicas of a partition whose records are all in the store.
func (m *measurement) historyRows(ctx context.Context) error {
	m.store.keepWhole.Store(true)
	var short, long, cold, cached, local, gets []float64
	b, err := m.startBroker(ctx, m.binary, historyPrefix)
	if err != nil {
		return err
	}
	defer b.remove()
	err = errors.Join(m.command(ctx, b, "topic create old --config segment.bytes=64MiB "+tiered, nil), fill(ctx, b, "old", 1), m.awaitOnlyStored(ctx, b))
	for i := 0; i < m.rounds && err == nil; i++ {
		err = restart(ctx, b, &short)
	}
	if err != nil {
		return err
	}
	read := func(topic string, rates *[]float64) error {
		r, err := m.bench(ctx, b, "--mode consume --raw --topic "+topic)
		*rates = append(*rates, r.MBPerSec)
		return err
	}
	err = errors.Join(fill(ctx, b, "old", m.history-1), m.awaitOnlyStored(ctx, b))
	for i := 0; i < m.rounds && err == nil; i++ { // a start empties the cache
		err = errors.Join(restart(ctx, b, &long), read("old", &cold), read("old", &cached), m.plainGets(ctx, &gets))
	}
	if err != nil {
		return err
	}
	// After a start nothing is in the tail ring, and the first read fills the page cache.
	err = errors.Join(m.command(ctx, b, "topic create local", nil), fill(ctx, b, "local", m.history), restart(ctx, b, new([]float64)), read("local", new([]float64)))
	for i := 0; i < m.rounds && err == nil; i++ {
		err = read("local", &local)
	}
	if err != nil {
		return err
	}
	row("cached read, MB/s, against a local one", cached, local, ">= 0.9")
	row("cold read, MB/s, against 8 parallel GETs", cold, gets, ">= 0.7")
	row(fmt.Sprintf("start with %d times the history, ms", m.history), long, short, "<= 1.2")
	return m.replicaRow(ctx, b)
}

// fill produces 8 MiB for each unit.
func fill(ctx context.Context, b *broker, topic string, units int) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(b.kafka), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(64<<10))
	if err != nil {
		return err
	}
	defer client.Close()
	value, records := make([]byte, 1024), make([]*kgo.Record, 8<<10)
	for ; units > 0 && err == nil; units-- {
		for i := range records {
			records[i] = &kgo.Record{Topic: topic, Value: value}
		}
		err = client.ProduceSync(ctx, records...).FirstErr()
	}
	return err
}

func restart(ctx context.Context, b *broker, millis *[]float64) error {
	if _, err := b.Terminate(); err != nil {
		return err
	}
	began := time.Now()
	err := b.Start(ctx)
	*millis = append(*millis, time.Since(began).Seconds()*1000)
	return err
}

// plainGets reads the history's objects in ranges of a chunk's size, eight at a time.
func (m *measurement) plainGets(ctx context.Context, rates *[]float64) error {
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 8}}
	defer client.CloseIdleConnections()
	requests, errs := make(chan *http.Request), make([]error, 8)
	var bytes atomic.Int64
	var wg sync.WaitGroup
	began := time.Now()
	for i := range errs {
		wg.Go(func() {
			for r := range requests {
				resp, err := client.Do(r)
				if err == nil {
					var n int64
					n, err = io.Copy(io.Discard, resp.Body)
					bytes.Add(n)
					_ = resp.Body.Close()
				}
				errs[i] = errors.Join(errs[i], err)
			}
		})
	}
	for _, o := range m.store.below(historyPrefix + "/") {
		for pos := int64(0); pos < o.Size; pos += object.ChunkBytes {
			r, _ := http.NewRequestWithContext(ctx, http.MethodGet, m.endpoint+"/bucket/"+o.Key, nil) // the URL is valid
			r.Header.Set("Range", fmt.Sprintf("bytes=%d-%d", pos, min(pos+object.ChunkBytes, o.Size)-1))
			requests <- r
		}
	}
	close(requests)
	wg.Wait()
	*rates = append(*rates, float64(bytes.Load())/1e6/time.Since(began).Seconds())
	return errors.Join(errs...)
}
