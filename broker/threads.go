package broker

import (
	"fmt"
	"io"

	"millrace/broker/config"
	"millrace/engine"
	"millrace/netpoll"
)

// threads has what the broker keeps for its event loops and for the drivers of its shards. driveShards sets it up.
type threads struct {
	drivers       []*shardDriver
	remoteBatches netpoll.Counter // appended by a loop that does not drive their shard

	requests     [100]netpoll.Counter // by api key
	fetchWaiting waitingParts
}

// shardDriver is the broker's side of the thread that drives one shard.
type shardDriver struct {
	b     *Broker
	shard *engine.Shard
	loop  *netpoll.Loop // nil: a thread of the engine
}

// driveShards connects the event loops with all shards, before either starts. The first loops also drive the shards, so
// that on a small machine one thread parses, appends, submits and answers.
func (b *Broker) driveShards(shards []*engine.Shard, sizes config.Sizes) {
	loops := b.net.Loops()
	b.remoteBatches = b.net.NewCounter()
	for key := range b.requests {
		b.requests[key] = b.net.NewCounter()
	}
	b.fetchWaiting.limit(b.net, b.fetchWaitingMax)
	for i, s := range shards {
		d := &shardDriver{b: b, shard: s}
		b.drivers = append(b.drivers, d)
		if i < len(loops) { // the engine starts a thread for each of the others
			d.attach(loops[i])
		}
	}
}

// attach makes an event loop the driver.
func (d *shardDriver) attach(l *netpoll.Loop) {
	d.loop = l
	d.shard.Attach(l)
	l.AddFD(d.shard.EventFD(), d.shard.Woken)
	l.OnTurnEnd(func() {
		d.shard.Poll() // first, so that the leader's own write begins before the records go to the followers
		d.b.member.Flush()
		if d.shard.Worked() {
			l.Worked()
		}
	})
}

// writeThreadMetrics writes how often work crosses from one thread to another.
func (b *Broker) writeThreadMetrics(w io.Writer) {
	var kicks, signals uint64
	for _, d := range b.drivers {
		k, s := d.shard.Kicks()
		kicks, signals = kicks+k, signals+s
	}
	n := b.net.Stats()
	for _, m := range []struct {
		name, help string
		n          uint64
	}{
		{"loop_posts_total", "Times that work was handed to an event loop, such as a list of acknowledged requests.", n.Posts},
		{"loop_wakeups_total", "System calls with which other threads woke an event loop.", n.Wakeups},
		{"driver_kicks_total", "Times that the thread that writes a shard's WAL was told of new work.", kicks},
		{"driver_wakeups_total", "Kicks that took a system call. Those that woke an event loop count there.", signals},
		{"remote_batches_total", "Batches that an event loop appended to a shard whose WAL another thread writes.", uint64(b.remoteBatches.Load())},
	} {
		writeHead(w, "millrace_"+m.name, "counter", m.help)
		fmt.Fprintf(w, "millrace_%s %d\n", m.name, m.n)
	}
}
