package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"millrace/engine/format"
	"millrace/tools/test/chaos/fault"
	"millrace/tools/test/chaos/history"
)

// cachingTopic has write.caching. So has listsTopic, which must lose nothing all the same, because only transactions write to it.
const cachingTopic = "caching"

// caches reports whether the run uses write caching. Another version may lack it.
func (o *options) caches() bool { return !o.idempotence && o.other == "" }

// setCaching turns write caching on or off.
func (t *test) setCaching(ctx context.Context, on bool) error {
	if !t.o.caches() || t.caching == on {
		return nil
	}
	t.caching = on
	asking, cancel := context.WithTimeout(ctx, inSyncTimeout)
	defer cancel()
	err := persist(asking, func() error {
		setting := []kadm.AlterConfig{{Name: "write.caching", Value: new(strconv.FormatBool(on))}}
		responses, err := t.admin.AlterTopicConfigs(asking, setting, cachingTopic, listsTopic.name)
		for _, r := range responses {
			err = errors.Join(err, r.Err)
		}
		return err
	})
	if err != nil && ctx.Err() == nil {
		return fmt.Errorf("set write.caching=%t: %w", on, err)
	}
	return nil
}

// prepare turns write caching off before some steps, and returns the events with which the step begins.
func (t *test) prepare(ctx context.Context, step fault.Step, number int64) (events []history.Event, err error) {
	events = []history.Event{{Kind: history.Begin, Op: number, Text: step.String()}}
	if !t.o.caches() {
		return events, nil
	}
	if step.Parts[0].Fault.Name == "blackout" { // a caching partition would wait for the missing node
		return events, errors.Join(t.setCaching(ctx, false), t.awaitNoCaching(ctx))
	}
	if number%4 == 2 {
		err = t.setCaching(ctx, false)
	}
	if crashes := step.Crashes(t.o.nodes); crashes >= min(replicationFactor, t.o.nodes) || crashes > 1 && !t.moreInSyncThan(ctx, crashes) {
		events = append(events, history.Event{Kind: history.Crash, Op: number})
	}
	return events, err
}

// moreInSyncThan reports whether every partition of cachingTopic is known to have more than n replicas in sync now.
func (t *test) moreInSyncThan(ctx context.Context, n int) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	found, err := t.admin.ListTopics(ctx, cachingTopic)
	more := err == nil && len(found[cachingTopic].Partitions) > 0
	found.EachPartition(func(p kadm.PartitionDetail) { more = more && len(p.ISR) > n })
	return more
}

// awaitNoCaching waits until no data directory names a log that a crash would put in doubt.
func (t *test) awaitNoCaching(ctx context.Context) error {
	waiting, cancel := context.WithTimeout(ctx, inSyncTimeout)
	defer cancel()
	err := persist(waiting, func() error {
		for _, n := range t.cluster.Nodes {
			for _, dir := range n.Volume.Dirs() {
				logs, err := os.ReadFile(filepath.Join(dir, format.UnflushedName))
				if !errors.Is(err, fs.ErrNotExist) && string(logs) != "[]" {
					return errors.Join(fmt.Errorf("%s still names the logs %s after write caching was turned off", dir, logs), err)
				}
			}
		}
		return nil
	})
	if ctx.Err() != nil {
		return nil
	}
	return err
}
