package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"millrace/internal/cadence"
	"millrace/tools/millrace/bench/method"
	"millrace/tools/millrace/internal/promise"
)

const (
	// Rounds is the number of slices that each cluster of a comparison gets after its warm-up.
	Rounds = 10
	// leadInMax bounds the load before the measured time of a slice. New clients of a slow broker need it to reach their rate.
	leadInMax = 2 * time.Second
	// warmupFactor is by how much a warm-up may exceed Options.Warmup while the cluster still improves.
	warmupFactor = 2
	// stallsMax is the number of slices without an acknowledgement that a cluster may repeat.
	stallsMax = 3
)

// Cluster is one side of a comparison.
type Cluster struct {
	Endpoint
	BrokerPID int // as in Options
}

// Compare runs the load of o on two clusters in turn, by the rules of package method. o.Duration is each cluster's measured time
// in all, and o.Warmup its shortest warm-up. The load goes to new topics whose names begin with o.Topic. They are deleted before Compare
// returns, also after an error or the end of ctx. With flush they get flush.messages=1. An error after the last round comes with the result.
func Compare(ctx context.Context, o Options, clusters [2]Cluster, flush bool) (_ *Comparison, err error) {
	if err := o.ValidateComparison(); err != nil {
		return nil, err
	}
	result := &Comparison{Machine: thisMachine(), Started: time.Now()}
	var both [2]*contender
	for i, c := range clusters {
		both[i] = &contender{o: o, side: &result.Sides[i], progress: cmp.Or[io.Writer](o.Progress, io.Discard)}
		p := both[i]
		p.o.Endpoint, p.o.BrokerPID, p.side.Address = c.Endpoint, c.BrokerPID, c.BootstrapServers[0]
		p.o.Duration, p.o.Progress, p.o.Explain, p.o.WriteCaching = o.Duration/Rounds, nil, false, false
		if p.o.Warmup = min(leadInMax, p.o.Duration/2); o.Raw {
			p.o.Warmup /= 4
		}
		p.topics = newScratchTopics(&p.o, o.WriteCaching, flush)
		fmt.Fprintf(p.progress, "%s gets the full load, in the new topics %s*, which are deleted afterwards\n", p.side.Address, p.topics.prefix)
		defer func() { err = errors.Join(err, p.named(p.topics.remove(ctx))) }()
	}
	both[0].rival, both[1].rival = both[1], both[0]
	// A cluster that refuses the topic must not cost the other one's warm-up.
	for _, p := range both {
		if p.side.Replicas, err = p.topics.renew(ctx); err != nil {
			return nil, p.named(err)
		}
	}
	for _, p := range both {
		if err := p.warmUp(ctx, o.Warmup); err != nil {
			return nil, err
		}
	}
	for round := range Rounds {
		for i := range both { // each goes first in every other round
			r, err := both[(round+i)%2].slice(ctx, fmt.Sprintf("round %d of %d", round+1, Rounds))
			if err != nil {
				return nil, err
			}
			both[(round+i)%2].side.add(r)
			result.Settings = r.Settings
		}
	}
	for _, p := range both {
		if err == nil && o.Explain {
			err = p.findLimit(ctx)
		}
	}
	result.conclude()
	return result, err
}

// ValidateComparison returns an error for the first option that Compare cannot follow.
func (o *Options) ValidateComparison() error {
	switch {
	case o.Mode != Produce || o.Verify || o.Topics > 1:
		return errors.New("--against compares producers of one topic: leave out --mode, --verify and --topics")
	case o.Acks == 0:
		return errors.New("--against counts acknowledged records: use acks 1 or all")
	case o.Duration < time.Second:
		return fmt.Errorf("--against divides the duration into %d slices: use at least 1s", Rounds)
	}
	return o.Validate()
}

// contender runs the slices of one cluster.
type contender struct {
	o        Options // of a slice
	side     *Side
	topics   *scratchTopics
	progress io.Writer
	rival    *contender
	cached   bool // its last slice may have left records that are not on its disks yet
}

// named adds the cluster's address to an error.
func (p *contender) named(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", p.side.Address, err)
}

// prepare lets the disks come to rest before a slice, because the clusters may share them.
func (p *contender) prepare(ctx context.Context) error {
	if q := p.rival; q.cached {
		q.cached = false
		if err := q.topics.flush(ctx); err != nil {
			q.side.Unflushed = err.Error()
		}
	}
	if !p.topics.isFull() {
		return nil
	}
	if _, err := p.topics.renew(ctx); err != nil {
		return err
	}
	return cadence.Sleep(ctx, p.o.Duration) // the broker removes the old topic's files
}

// slice runs the load once. A slice with a failed record is an error, because its rate says nothing.
func (p *contender) slice(ctx context.Context, phase string) (*Report, error) {
	if err := p.prepare(ctx); err != nil {
		return nil, p.named(err)
	}
	r, err := Run(ctx, p.o)
	switch {
	case ctx.Err() != nil:
		return nil, fmt.Errorf("the comparison was interrupted: %w", ctx.Err())
	case r != nil && r.Failed > 0:
		return nil, p.named(fmt.Errorf("%d record(s) failed: %s", r.Failed, strings.Join(slices.Sorted(maps.Keys(r.Failures)), "; ")))
	case err == nil && r.Records == 0:
		if p.side.Stalls++; p.side.Stalls > stallsMax {
			return nil, p.named(fmt.Errorf("%w in %d slices of %v: raise --duration", ErrNothing, p.side.Stalls, p.o.Duration))
		}
		return p.slice(ctx, phase)
	case err != nil:
		return nil, p.named(err)
	}
	p.cached = r.Promise == promise.Cached
	p.topics.bytes += cmp.Or(r.BatchMBPerSec, r.MBPerSec) * 1e6 * float64(r.Acked) / r.PerSecond
	fmt.Fprintf(p.progress, "%-14s  %-21s  %12s records/s  p50 %8s  p99 %8s\n", phase, p.side.Address, thousands(r.PerSecond), micros(r.Latency.P50), micros(r.Latency.P99))
	return r, nil
}

func (p *contender) warmUp(ctx context.Context, least time.Duration) error {
	var elapsed time.Duration // of load
	for over := least == 0; !over; {
		elapsed += p.o.Warmup + p.o.Duration
		r, err := p.slice(ctx, fmt.Sprintf("warm-up %.0f s", elapsed.Seconds()))
		if err != nil {
			return err
		}
		over = p.side.Warmup.Add(method.Slice{Rate: r.PerSecond, CPU: r.CPU.BrokerPerMillion}, elapsed, least, warmupFactor*least)
	}
	return nil
}

// findLimit runs a slice of its own, because a broker that is watched is slower. The limit of a disturbed slice is not that of the others.
func (p *contender) findLimit(ctx context.Context) error {
	p.o.Explain = true
	r, err := p.slice(ctx, "limit")
	if err == nil && r.PerSecond*spreadMax >= p.side.median(rateOf) {
		p.side.Limit = r.Limit
	}
	return err
}
