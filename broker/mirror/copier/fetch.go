package copier

import (
	"cmp"
	"context"
	"slices"
	"time"

	"millrace/broker/mirror/link"
	"millrace/broker/protocol/errcode"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The responses that a node holds are at most tailBytes + bulksMax*bulkBytes, 64 MiB. A source exceeds the limit of a response
// only for its first batch. Witnesses may take as much again.
const (
	tailBytes = 16 << 20 // for all tail lanes together
	bulkBytes = 8 << 20
	bulksMax  = 6

	// farBehind is when a partition leaves the tail lane, so that it does not delay the others.
	// A backlog of farBytes does so at once, until all of it is copied: the tail lane may be waiting for other records.
	farBehind = 2 * time.Second
	farBytes  = 4 * bulkBytes
	fetchWait = 250 * time.Millisecond
	// tailCredit is how far the tail lanes may be ahead of the rate limit, which makes them go before the bulk lanes.
	tailCredit = time.Second
	// shortWait is used while a partition will soon join the lane's requests.
	shortWait = 5 * time.Millisecond
)

// wanted is one partition in a Fetch request, and what is made of its response.
type wanted struct {
	*part
	current   int32 // the source's leader epoch that the request names
	end, from int64 // of the log, and of the request
	maxBytes  int64
	due       time.Time // of the response, which is no newer than that however late it arrives

	serial       uint64 // part.asked
	start, begin int64  // part.sourceStart, and where the copy begins
	unfenced     bool   // the source's epochs were not checked
	doubts       bool   // a confirmation is wanted even if the response brings nothing

	result *kmsg.FetchResponseTopicPartition
	err    error // why there is no result; nil if the source has only withheld it
	proven bool  // the result is known to come from the copied log
	run    run
}

// laneOf returns the kind of lane that fetches a partition now.
func (p *part) laneOf(now time.Time) laneKind {
	if p.lag() == 0 || !p.far && now.Sub(p.caughtUp) < farBehind {
		return tailLane
	}
	return bulkLane + laneKind((p.index+int32(p.key.topic[0]))%2)
}

// urgent reports whether producers wait for the partition's copy.
func (p *part) urgent() bool { return len(p.flights) > 0 || p.closing.known }

// fetch is a step of a tail or bulk lane.
func (c *Copier) fetch(ctx context.Context, l *lane) (pause time.Duration) {
	maxBytes := min(tailBytes/max(c.Shared.tails.Load(), 1), bulkBytes/2)
	if l.kind != tailLane {
		maxBytes = bulkBytes
	}
	if pause := l.notBefore.Sub(c.Now()); pause > 0 {
		return pause
	}
	room := maxBytes
	c.mu.Lock()
	maxBytes = min(maxBytes, l.pace.bytes(), c.rate.fetchBytes())
	c.mu.Unlock()
	parts, wait, pause := c.choose(l)
	if len(parts) == 0 {
		return pause
	}
	buffer := &l.buffer
	if l.kind != tailLane {
		buffer = c.Shared.buffers.take()
		defer c.Shared.bulks.Add(-1)
		defer c.Shared.buffers.give(buffer)
	}
	resp, err := c.fetchInto(ctx, l.laneKey, parts, fetchRequest(parts, maxBytes, wait), buffer)
	at := c.Now()
	if err == nil {
		c.mu.Lock()
		c.adapt(l, parts, resp, at)
		c.mu.Unlock()
		c.prove(ctx, l, parts, resp.Version < fetchByID)
	}
	c.store(ctx, l, c.accept(l, parts, at), at)
	if int64(cap(*buffer)) > room+room/4 {
		*buffer = nil // it has grown for a large batch, or there are more tail lanes now
	}
	return 0
}

// choose returns the partitions for the next request of a lane, and how long the source may wait for records. Without
// any, it returns when to try again. A bulk lane gets its share of the memory with the partitions.
func (c *Copier) choose(l *lane) (parts []wanted, wait, pause time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now, wait, pause, urgent := c.Now(), fetchWait, idle, false
	for _, p := range l.parts {
		switch {
		case !p.copies() || p.busy || p.laneOf(now) != l.kind || now.Before(p.notBefore):
		case !p.checked || p.needsStart || p.replica.HighWatermark() < p.window.committed:
			if p.trouble.text == "" && now.Sub(p.advancedAt) < time.Second {
				wait, pause = shortWait, time.Millisecond
			}
		default:
			parts, urgent = append(parts, p.want()), urgent || p.urgent()
			if p.awaitsConfirmation() {
				wait = shortWait
			}
		}
	}
	debt := max(c.rate.paidUntil.Sub(now), 0) // the distance from the zero time would overflow below
	if l.kind == tailLane {
		debt -= tailCredit
	}
	if debt > 0 && !urgent {
		return nil, 0, min(debt, idle)
	}
	if len(parts) > 0 && l.kind != tailLane && c.Shared.bulks.Add(1) > bulksMax {
		c.Shared.bulks.Add(-1)
		return nil, 0, shortWait
	}
	// The source fills a response in the order of the request, and exceeds its limits for the first partition only.
	rank := func(w wanted) uint64 {
		if w.urgent() {
			return w.turn
		}
		return w.turn | 1<<63
	}
	slices.SortStableFunc(parts, func(a, b wanted) int { return cmp.Compare(rank(a), rank(b)) })
	due := now.Add(wait)
	for i := range parts {
		w := &parts[i]
		w.asked++
		w.busy, w.due, w.serial, wait = true, due, w.asked, max(wait, w.slow.wait)
	}
	return parts, wait, pause
}

// want returns the next fetch of a partition. mu must be held.
func (p *part) want() wanted {
	end := p.log.AppendedEnd()
	return wanted{
		part: p, current: p.leaderEpoch, end: end, from: max(end, p.skipTo), maxBytes: p.slow.pace.bytes(),
		start: p.sourceStart, begin: p.meta.Begin, unfenced: p.epochless(), doubts: p.doubtful() || p.awaitsConfirmation(),
	}
}

func fetchRequest(parts []wanted, maxBytes int64, wait time.Duration) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.ReplicaID, req.MaxWaitMillis, req.MinBytes, req.MaxBytes, req.SessionEpoch = -1, int32(wait.Milliseconds()), 1, int32(maxBytes), -1
	for i, w := range parts {
		if i == 0 || parts[i-1].name != w.name {
			req.Topics = append(req.Topics, kmsg.FetchRequestTopic{Topic: w.name, TopicID: w.sourceID})
		}
		q := kmsg.NewFetchRequestTopicPartition()
		q.Partition, q.CurrentLeaderEpoch, q.FetchOffset, q.PartitionMaxBytes = w.index, w.current, w.from, int32(min(w.maxBytes, maxBytes))
		t := &req.Topics[len(req.Topics)-1]
		t.Partitions = append(t.Partitions, q)
	}
	return req
}

// fetchInto sends a Fetch request, and gives each partition its part of the response, or an error. The records lie in *buffer.
func (c *Copier) fetchInto(ctx context.Context, l laneKey, parts []wanted, req *kmsg.FetchRequest, buffer *[]byte) (resp *kmsg.FetchResponse, err error) {
	err = c.withSource(ctx, l, func(s link.Source) (err error) {
		resp, err = s.Fetch(ctx, l.broker, req, buffer)
		return err
	})
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		for i := range parts {
			parts[i].err = err
		}
		return nil, err
	}
	results := make(map[place]*kmsg.FetchResponseTopicPartition, len(parts))
	for i := range resp.Topics {
		t := &resp.Topics[i]
		for j := range t.Partitions {
			results[place{name: t.Topic, id: t.TopicID, index: t.Partitions[j].Partition}] = &t.Partitions[j]
		}
	}
	for i := range parts {
		w := &parts[i]
		at := place{id: w.sourceID, index: w.index}
		if resp.Version < fetchByID {
			at = place{name: w.name, index: w.index}
		}
		if w.result = results[at]; w.result == nil && resp.ThrottleMillis <= 0 {
			w.err = errNoResult
		}
	}
	return resp, nil
}

// accept handles the errors of a response, and returns the partitions that have something to store.
func (c *Copier) accept(l *lane, parts []wanted, at time.Time) (good []wanted) {
	c.mu.Lock()
	defer c.mu.Unlock()
	good = parts[:0]
	for _, w := range parts {
		switch r := w.result; {
		case !w.copies() || !w.checked || w.leaderEpoch != w.current:
		case r == nil && w.err == nil:
		case r == nil:
			c.failed(w.part, w.err)
		case r.ErrorCode == errcode.OffsetOutOfRange:
			w.needsStart = true
		case r.ErrorCode != errcode.None:
			c.failed(w.part, kerr.ErrorForCode(r.ErrorCode))
		case len(r.RecordBatches) > 0 || w.from > w.end || r.HighWatermark != w.end:
			w.appending = true
			good = append(good, w)
			continue
		default:
			c.copied(&w, at, nil)
		}
		c.release(l, w.part, at)
	}
	return good
}

// release ends a lane's use of a partition, and wakes the lane that is next. mu must be held.
func (c *Copier) release(l *lane, p *part, now time.Time) {
	p.busy, p.appending = false, false
	if !p.checked || p.needsStart || p.leader != l.broker || p.laneOf(now) != l.kind {
		c.wake(p)
	}
}
