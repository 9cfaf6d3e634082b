package group

import (
	"container/heap"
	"fmt"
	"testing"
	"time"

	"millrace/broker/coordinator/group/consumer"
	"millrace/broker/protocol/errcode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// agenda has the next heartbeat of each reader, the earliest first.
type agenda []appointment

type appointment struct {
	at time.Time
	*reader
}

func (a agenda) Len() int           { return len(a) }
func (a agenda) Less(i, j int) bool { return a[i].at.Before(a[j].at) }
func (a agenda) Swap(i, j int)      { a[i], a[j] = a[j], a[i] }

// Push implements heap.Interface. It is not used.
func (a *agenda) Push(any) { panic("BUG: the readers are there from the start") }

// Pop implements heap.Interface. It is not used.
func (a *agenda) Pop() any { panic("BUG: readers stay") }

// crowd is a group of a partition for each member, with the settings of a broker. All join within two seconds, and then
// send heartbeats when the coordinator says.
type crowd struct {
	*consumerWorld
	agenda  agenda
	began   time.Time
	settled int           // readers with one partition
	beats   int           // heartbeats so far
	longest time.Duration // longest call of the state machine, for which an event loop waits
}

// jobTime is how long a job takes until its result arrives.
const jobTime = 30 * time.Millisecond

func newCrowd(t fataler, members int) *crowd {
	w := newConsumerWorld(t)
	w.lazy = true
	w.settings.InlineWork, w.settings.TargetsAtOnce, w.settings.MaxSize = consumer.InlineWork, consumer.TargetsAtOnce, members
	w.settings.AssignmentInterval = time.Second
	w.setTopic("t", int32(members))
	c := &crowd{consumerWorld: w, began: w.now}
	for i := range members {
		at := w.now.Add(time.Duration(i) * 2 * time.Second / time.Duration(members))
		c.agenda = append(c.agenda, appointment{at, w.reader("g", fmt.Sprint("member ", i), "t")})
	}
	return c
}

func (c *crowd) timed(f func()) {
	began := time.Now()
	f()
	c.longest = max(c.longest, time.Since(began))
}

// settle lets time pass until each reader has one partition.
func (c *crowd) settle() {
	c.t.Helper()
	var done time.Time // when the oldest job is done
	for c.settled < len(c.agenda) {
		next := &c.agenda[0]
		c.now = next.at
		if c.now.Sub(c.began) > time.Minute {
			c.t.Fatalf("%d of %d members have a partition after a minute", c.settled, len(c.agenda))
		}
		switch {
		case len(c.jobs) == 0:
			done = time.Time{}
		case done.IsZero():
			done = c.now.Add(jobTime)
		case !c.now.Before(done):
			job := c.jobs[0]
			c.jobs, done = c.jobs[1:], time.Time{}
			job.Run()
			c.timed(func() { c.take(c.s.Done(c.now, job)) })
		}
		if at, ok := c.s.NextDeadline(); ok && !c.now.Before(at) {
			c.timed(func() { c.take(c.s.Tick(c.now)) })
		}
		had := len(next.owns["t"])
		c.timed(func() { next.wantBeat(errcode.None) })
		c.beats++
		if has := len(next.owns["t"]); has == 1 && had != 1 {
			c.settled++
		} else if has != 1 && had == 1 {
			c.settled--
		}
		next.at = c.now.Add(time.Duration(next.last.HeartbeatIntervalMillis) * time.Millisecond)
		if next.last.Assignment != nil { // clients confirm it at once
			next.at = c.now.Add(time.Millisecond)
		}
		heap.Fix(&c.agenda, 0)
		c.log = c.log[:0]
	}
}

// The time is that of the group, not of the machine.
func TestTenThousandMembersSettleWithinTenSeconds(t *testing.T) {
	c := newCrowd(t, 10_000)
	c.settle()
	if took := c.now.Sub(c.began); took > 10*time.Second {
		t.Errorf("it took %v", took)
	}
	if most := 100_000; c.beats > most {
		t.Errorf("%d heartbeats, at most %d are expected", c.beats, most)
	}
	c.now = c.now.Add(30 * time.Second)
	calm := c.agenda[0]
	calm.wantBeat(errcode.None)
	equal(t, "heartbeat interval of the settled group", calm.last.HeartbeatIntervalMillis, 10_000)
}

func BenchmarkGroupOf10000Joins(b *testing.B) {
	for b.Loop() {
		c := newCrowd(b, 10_000)
		c.settle()
		b.ReportMetric(float64(c.longest.Microseconds())/1000, "ms-longest-call")
	}
}

func BenchmarkHeartbeatInAGroupOf10000(b *testing.B) {
	c := newCrowd(b, 10_000)
	c.settle()
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		req := c.agenda[i%len(c.agenda)].request()
		req.Topics = nil
		c.token = 0
		c.send(req)
	}
}

// The coordinator's part of describing a group. The rest is a worker's.
func BenchmarkDescribeAGroupOf10000(b *testing.B) {
	c := newCrowd(b, 10_000)
	c.settle()
	req := kmsg.NewPtrConsumerGroupDescribeRequest()
	req.Groups = []string{"g"}
	for b.Loop() {
		c.s.ConsumerGroupDescribe(c.now, 0, Client{}, 1, req)
	}
}
