package main

import (
	"context"
	"strconv"
	"strings"
)

// memberships returns the rows with large consumer groups of the newer protocol (KIP-848).
func memberships() []*workload {
	row := func(id, title string, run runner) *workload {
		return &workload{id: id, title: title, size: recordSmall, systems: []string{sysD2}, light: true, asItComes: true, once: true, run: run}
	}
	return []*workload{
		row("R10k", "10,000 members join one consumer group of 10,000 partitions, and stay", runMembers),
		row("R50", "50 consumers of 1,000 partitions, restarted one after the other", runRestarts),
	}
}

// meter has a broker's processor time and the turns of its event loops at one time.
type meter struct {
	seconds float64
	turns   map[string]float64 // number of turns by upper bound of their time, as in Prometheus' histograms; Millrace only
}

func (srv *server) meter() meter {
	cpu := srv.leader().Child().CPU()
	now := srv.sample()
	return meter{cpu.Seconds(), now.turns()}
}

const turnBucket = `millrace_loop_turn_seconds_bucket{le="`

func (s *sample) turns() map[string]float64 {
	turns := map[string]float64{}
	for name, n := range s.metrics {
		if bound, ok := strings.CutPrefix(name, turnBucket); ok {
			turns[strings.TrimSuffix(bound, `"}`)] = n
		}
	}
	return turns
}

// longTurn is the time, in seconds, from which a turn of an event loop is long.
const longTurn = "0.005"

// turns sets the figures of the turns between two meters: an upper bound of the longest, and the number of long ones.
func (r *result) turns(prefix string, from, to meter) {
	all := to.turns["+Inf"] - from.turns["+Inf"]
	if all == 0 {
		return
	}
	r.set(prefix+"_turns", all-(to.turns[longTurn]-from.turns[longTurn]))
	longest := 0.0 // stays if there are turns above the last bound
	for name, n := range to.turns {
		bound, err := strconv.ParseFloat(name, 64)
		if err == nil && n-from.turns[name] == all && (longest == 0 || bound < longest) {
			longest = bound
		}
	}
	r.set(prefix+"_turn", longest*1e3)
}

// profileBeside takes profiles of the broker while f runs, if they are taken in this round.
func (s *suite) profileBeside(ctx context.Context, t *trial, phase string, f func() error) error {
	if t.profile == "" {
		return f()
	}
	done := make(chan spent, 1)
	go func() { done <- s.profile(ctx, t.srv, nil, t.profile+"-"+phase, t.window)() }()
	err := f()
	<-done
	return err
}
