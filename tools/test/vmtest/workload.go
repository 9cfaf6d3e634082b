package main

import (
	"fmt"
	"maps"

	"millrace/tools/test/vmtest/agent"
)

// workload is some topics of the guest's broker, and what the broker has acknowledged of them.
type workload struct {
	g            *guest
	topics       []agent.Topic
	acknowledged agent.Ledger
}

// newWorkload creates topics.
func newWorkload(g *guest, topics ...agent.Topic) *workload {
	g.do("CreateTopics", topics)
	return &workload{g: g, topics: topics}
}

// mixedTopics returns a topic with small batches, one with batches that are large enough to be kept, and a compacted one.
func mixedTopics(prefix string, partitions int32) []agent.Topic {
	return []agent.Topic{
		{Name: prefix + "-small", Partitions: partitions, MinBytes: 1, MaxBytes: 700, Batch: 2},
		largeTopic(prefix+"-large", partitions),
		{Name: prefix + "-compacted", Partitions: partitions, MinBytes: 100, MaxBytes: 900, Batch: 12, Keys: 16},
	}
}

func largeTopic(name string, partitions int32) agent.Topic {
	return agent.Topic{Name: name, Partitions: partitions, MinBytes: 10_000, MaxBytes: 300_000, Batch: 1}
}

// start starts the producers. The topics must have been verified since the last fault.
func (w *workload) start() { w.acknowledged = ask[agent.Ledger](w.g, "StartLoad", w.topics) }

// stop ends the producers.
func (w *workload) stop() { w.acknowledged = ask[agent.Ledger](w.g, "StopLoad", nothing) }

// poll fails if the broker or a producer has ended.
func (w *workload) poll() { w.acknowledged = ask[agent.Ledger](w.g, "Progress", nothing) }

// advance waits until every partition has acknowledged some more batches.
func (w *workload) advance(batches int64) { w.advanceAllBut(0, batches) }

// advanceAllBut is advance if some partitions of each topic are offline.
func (w *workload) advanceAllBut(offline int32, batches int64) {
	w.poll()
	from := maps.Clone(w.acknowledged)
	w.g.await(fmt.Sprint(batches, " more batches"), func() bool {
		w.poll()
		for _, t := range w.topics {
			var behind int32
			for number := range t.Partitions {
				if p := (agent.Partition{Topic: t.Name, Number: number}); w.acknowledged[p] < from[p]+batches*t.Batch {
					behind++
				}
			}
			if behind > offline {
				return false
			}
		}
		return true
	})
}

// advanceUntilKept waits until segments point into kept WAL files.
func (w *workload) advanceUntilKept() {
	w.g.await("kept WAL files", func() bool {
		w.poll()
		return w.g.metrics().keptBytes() > 0
	})
}

// read compares all records of the topics with those that were written.
func (w *workload) read(topics ...agent.Topic) agent.Findings {
	return ask[agent.Findings](w.g, "Verify", agent.Claim{Topics: topics, Acknowledged: w.acknowledged})
}

// verify fails unless every acknowledged record is there, byte for byte. It returns what it has read.
func (w *workload) verify() string {
	found := w.read(w.topics...)
	if found.Lost > 0 || found.Records == 0 {
		w.g.fail("%d acknowledged records are lost, and %d are there", found.Lost, found.Records)
	}
	return fmt.Sprintf("%d records (%d MiB) read back", found.Records, found.Bytes>>20)
}

// awaitCompaction waits until most records of the compacted topics are gone, and returns how many.
func (w *workload) awaitCompaction() (removed int64) {
	for _, t := range w.topics {
		if t.Keys > 0 {
			var found agent.Findings
			w.g.await("the compaction of "+t.Name, func() bool {
				found = w.read(t)
				return found.Compacted > found.Records
			})
			removed += found.Compacted
		}
	}
	return removed
}
