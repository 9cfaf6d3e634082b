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

// shortHistory is what the long history is compared with.
const shortHistory = "8 MiB there"

// longHistory returns the size of the long history as text.
func (t *tiering) longHistory() string {
	return grouped(float64(8*t.plan.history)) + " MiB in the store"
}

// measureHistory measures starts, reads and new replicas of a partition whose records are all in the store.
func measureHistory(ctx context.Context, c *comparison) error {
	t, err := newTiering(c)
	if err != nil {
		return err
	}
	defer t.http.Close()
	t.store.keepWhole.Store(true)
	srv, err := t.startBroker(ctx, sysD2, historyPrefix)
	if err != nil {
		return err
	}
	defer srv.close()
	var short, long, cold, cached, local, gets []float64
	restart := func(millis *[]float64) error {
		if _, err := srv.leader().Terminate(); err != nil {
			return err
		}
		took, err := srv.timedStart(ctx)
		*millis = append(*millis, took)
		return err
	}
	read := func(topic string, rates *[]float64) error {
		r, err := t.bench(ctx, srv, "-m consume --raw -t "+topic)
		*rates = append(*rates, r.MBPerSec)
		return err
	}
	repeat := func(err error, round func() error) error {
		for i := 0; i < c.rounds() && err == nil; i++ {
			err = round()
		}
		return err
	}
	err = errors.Join(t.command(ctx, srv, "topic create old --config segment.bytes=64MiB "+tieredTopic, nil), fillHistory(ctx, srv, "old", 1), t.awaitOnlyStored(ctx, srv))
	if err = repeat(err, func() error { return restart(&short) }); err != nil {
		return err
	}
	err = repeat(errors.Join(fillHistory(ctx, srv, "old", c.plan.history-1), t.awaitOnlyStored(ctx, srv)), func() error { // a start empties the cache
		return errors.Join(restart(&long), read("old", &cold), read("old", &cached), t.plainGets(ctx, &gets))
	})
	if err != nil {
		return err
	}
	// After a start nothing is in the tail ring, and the first read fills the page cache.
	err = errors.Join(t.command(ctx, srv, "topic create local", nil), fillHistory(ctx, srv, "local", c.plan.history), restart(new([]float64)), read("local", new([]float64)))
	if err = repeat(err, func() error { return read("local", &local) }); err != nil {
		return err
	}
	c.addPairs("One consumer of records in the store", unitMB, cold, "eight parallel GETs", gets)
	c.addPairs("One consumer of cached records", unitMB, cached, "local records", local)
	c.addPairs("A start with "+t.longHistory(), "ms", long, shortHistory, short)
	return t.measureNewReplicas(ctx, srv)
}

// fillHistory produces 8 MiB for each unit.
func fillHistory(ctx context.Context, srv *server, topic string, units int) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(srv.addr), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(64<<10))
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

// plainGets reads the history's objects in ranges of a chunk's size, eight at a time.
func (t *tiering) plainGets(ctx context.Context, rates *[]float64) error {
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
	for _, o := range t.store.below(historyPrefix + "/") {
		for pos := int64(0); pos < o.Size; pos += object.ChunkBytes {
			r, _ := http.NewRequestWithContext(ctx, http.MethodGet, t.http.URL+"/bucket/"+o.Key, nil) // the URL is valid
			r.Header.Set("Range", fmt.Sprintf("bytes=%d-%d", pos, min(pos+object.ChunkBytes, o.Size)-1))
			requests <- r
		}
	}
	close(requests)
	wg.Wait()
	*rates = append(*rates, float64(bytes.Load())/1e6/time.Since(began).Seconds())
	return errors.Join(errs...)
}
