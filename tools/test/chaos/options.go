package main

import (
	"log/slog"
	"time"

	"millrace/tools/test/chaos/history"
)

// options has the flags of a run.
type options struct {
	binary      string
	other       string
	dir         string
	duration    time.Duration
	seed        uint64
	nodes       int
	partitions  int
	producers   int
	rate        float64 // records per second of each producer; 0 means no limit
	size        int
	network     bool
	disks       bool
	logDisk     bool
	dataDirs    int
	lie         bool
	crash       bool     // see crashTest
	rounds      int      // maximum number of faults; 0 means no limit
	faults      []string // nil means all
	expect      []history.Rule
	anyRule     bool
	keep        bool
	keptFiles   bool       // see package keptload
	bulk        bool       // see bulkRate
	slow        bool       // see fault.Slow
	racks       bool       // see cluster.RackOf
	tiered      bool       // the topics are tiered, and the store is killed too
	balance     bool       // the controller repairs and balances all the time
	damage      bool       // see fault.Damage
	librdkafka  string     // program with librdkafka's clients; none if it does not exist
	idempotence bool       // see idempotenceTest
	programs    [][]string // commands of further idempotent producers
	args        []string
	log         *slog.Logger
}

func defaults() options {
	return options{duration: time.Minute, nodes: 3, partitions: 4, producers: 8, rate: 100, size: 1024}
}

// negative reports whether the run is a negative control, which succeeds if a violation is detected.
func (o *options) negative() bool { return o.anyRule || len(o.expect) > 0 }

// topic is a topic of the load.
type topic struct {
	name    string
	configs map[string]string
}

var topics = []topic{
	{"plain", map[string]string{"min.insync.replicas": "2"}},
	{"rolling", map[string]string{"min.insync.replicas": "2", "segment.bytes": "1048576"}}, // many segments
	{"single", map[string]string{"min.insync.replicas": "1"}},                              // acknowledged with one replica in sync
	{cachingTopic, map[string]string{"min.insync.replicas": "2"}},
}

// topics returns the topics of this run.
func (o *options) topics() []topic {
	if o.idempotence {
		return []topic{topics[0], unreplicated}
	}
	return topics
}

func (o *options) topicNames() []string {
	var names []string
	for _, t := range o.topics() {
		names = append(names, t.name)
	}
	return names
}
