package producers

import (
	"context"
	"fmt"
	"os"
	"slices"
	"syscall"
	"time"

	"millrace/broker/replica"
	"millrace/engine"
	"millrace/netpoll"
)

// sampleEvery is no divisor of the usual linger times, so that the samples do not fall into step with a producer.
const sampleEvery = 2300 * time.Microsecond

// sampler finds out what the records of a window wait for. By Little's law, the mean number of records in a stage is
// proportional to the time that they spend there.
type sampler struct {
	o       *Options
	began   time.Time
	threads []int        // of the event loops
	cpu     []threadTime // of threads, at the start
	stats   engine.Stats // at the start

	partitions []sampledPartition
	samples    int
	busy       []int // by shard: samples with a write or flush in progress
	// unflushed and unreplicated sum up the records that waited for this broker's flush, and only for followers.
	unflushed, unreplicated int64
	slowest                 map[int32]int64 // unreplicated, by the follower that was furthest behind
	lacking                 map[int32]int64 // unreplicated, by each follower that lacked them
	firstEnds               []int64         // of partitions, when their samples began
}

func newSampler(ctx context.Context, o *Options) *sampler {
	s := &sampler{o: o, threads: threadsOf(ctx, o.Loops), stats: o.Stats(), busy: make([]int, len(o.Shards)), slowest: map[int32]int64{}, lacking: map[int32]int64{}}
	for _, id := range s.threads {
		s.cpu = append(s.cpu, timeOfThread(id))
	}
	s.began = time.Now()
	return s
}

// run takes samples until ctx ends.
func (s *sampler) run(ctx context.Context, written <-chan sampledPartition) {
	tick := time.NewTicker(sampleEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case p := <-written:
			if len(s.partitions) < sampledMax && !slices.Contains(s.partitions, p) {
				s.partitions, s.firstEnds = append(s.partitions, p), append(s.firstEnds, p.Log().AppendedEnd())
			}
		case <-tick.C:
			s.sample()
		}
	}
}

func (s *sampler) sample() {
	s.samples++
	for i, shard := range s.o.Shards {
		if shard.FlushAge() > 0 {
			s.busy[i]++
		}
	}
	for _, p := range s.partitions {
		flushed := p.Log().AckEnd()
		s.unflushed += max(0, p.Log().AppendedEnd()-flushed)
		if waiting := flushed - p.HighWatermark(); p.acksAll && waiting > 0 {
			if follower, ok := s.countLacking(p.Partition, flushed); ok {
				s.unreplicated += waiting
				s.slowest[follower] += waiting
			}
		}
	}
}

// countLacking adds the flushed records that each in-sync follower lacks, and returns the follower that lacks the most.
func (s *sampler) countLacking(p *replica.Partition, flushed int64) (follower int32, ok bool) {
	var most int64
	_, isr := p.Followers()
	for _, id := range isr {
		lag, follows := p.FollowerLag(id)
		if !follows || p.FollowerRefuses(id) { // no slow part explains the wait for a full disk
			continue
		}
		s.lacking[id] += max(0, lag-(p.Log().AppendedEnd()-flushed))
		if lag > most {
			follower, most = id, lag
		}
	}
	return follower, most > 0
}

// followerMillis returns Node.FollowerMillis.
func (s *sampler) followerMillis(length time.Duration) map[int32]float64 {
	if len(s.lacking) == 0 {
		return nil
	}
	var records int64
	for i, p := range s.partitions {
		if p.acksAll {
			records += p.Log().AppendedEnd() - s.firstEnds[i]
		}
	}
	waits := map[int32]float64{}
	for id, lacking := range s.lacking {
		waits[id] = ratio(lacking, s.samples) * ratio(length.Milliseconds(), max(records, 1))
	}
	return waits
}

// node returns the result of the samples and of the counters since the start.
func (s *sampler) node() Node {
	length := time.Since(s.began)
	n := Node{
		ID: s.o.NodeID, Shards: len(s.o.Shards), Loops: len(s.o.Loops),
		FollowerShare: ratio(s.unreplicated, s.unreplicated+s.unflushed), SlowestFollower: -1, FollowerMillis: s.followerMillis(length),
		OnlyFollows: len(s.partitions) == 0,
	}
	for id, records := range s.slowest {
		if records > s.slowest[n.SlowestFollower] {
			n.SlowestFollower = id
		}
	}
	for i, id := range s.threads {
		now := timeOfThread(id)
		running, queued := ratio(now.running-s.cpu[i].running, length), ratio(now.queued-s.cpu[i].queued, length)
		if running+queued > n.LoopRunning+n.LoopQueued {
			n.LoopRunning, n.LoopQueued = min(running, 1), min(queued, 1)
		}
	}
	s.describeDisk(&n, length)
	return n
}

func (s *sampler) describeDisk(n *Node, length time.Duration) {
	var busy float64 // of all shards together, in windows
	for _, samples := range s.busy {
		busy += ratio(samples, s.samples)
		n.WALBusy = max(n.WALBusy, ratio(samples, s.samples))
	}
	before, after := diskTotalsOf(s.stats), diskTotalsOf(s.o.Stats())
	flushes := max(0, after.flushes-before.flushes) // the counters of a directory that has failed meanwhile are missing
	n.DiskBytesPerSecond = ratio(max(0, after.bytes-before.bytes), length.Seconds())
	n.FlushesPerSecond = ratio(flushes, length.Seconds())
	n.BytesPerFlush = ratio(max(0, after.walBytes-before.walBytes), max(flushes, 1))
	n.FlushMillis = ratio(busy*float64(length.Milliseconds()), flushes)
	n.CommitMillis = ratio(max(0, after.commitTime-before.commitTime), time.Millisecond) / float64(max(after.commits-before.commits, 1))
	n.SmallFlushMillis = ratio(after.smallFlush, time.Millisecond)
}

// diskTotals are the counters of all shards together.
type diskTotals struct {
	flushes, commits, walBytes, bytes int64
	commitTime                        time.Duration
	smallFlush                        time.Duration // the longest median of a shard
}

func diskTotalsOf(stats engine.Stats) (t diskTotals) {
	for i := range stats.Shards {
		s := &stats.Shards[i]
		t.flushes += int64(s.Flushes)
		t.commits, t.commitTime = t.commits+int64(s.Groups), t.commitTime+s.GroupTime
		t.walBytes += int64(s.WALBytes)
		t.bytes += int64(s.WALBytes + s.SegmentBytes + s.CheckpointBytes)
		median := s.FlushMedianNanos
		if s.UsesDsync {
			median = s.DsyncMedianNanos
		}
		t.smallFlush = max(t.smallFlush, time.Duration(median))
	}
	return t
}

// threadAsker is a task that reports the thread on which it runs.
type threadAsker chan int

// Run implements netpoll.Task.
func (a threadAsker) Run() { a <- syscall.Gettid() }

// threadsOf returns the threads of those loops that respond before ctx ends. A loop never changes its thread.
func threadsOf(ctx context.Context, loops []*netpoll.Loop) (threads []int) {
	answers := make(threadAsker, len(loops))
	for _, l := range loops {
		l.Post(answers)
	}
	for range loops {
		select {
		case id := <-answers:
			threads = append(threads, id)
		case <-ctx.Done():
		}
	}
	return threads
}

// threadTime is how long a thread has run, and waited for a core.
type threadTime struct{ running, queued time.Duration }

// timeOfThread returns zero on a kernel without scheduler statistics (CONFIG_SCHED_INFO).
func timeOfThread(id int) (t threadTime) {
	if text, err := os.ReadFile(fmt.Sprintf("/proc/self/task/%d/schedstat", id)); err == nil {
		_, _ = fmt.Sscan(string(text), &t.running, &t.queued) // both are in nanoseconds
	}
	return t
}
