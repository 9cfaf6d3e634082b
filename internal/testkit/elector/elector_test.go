package elector

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

type node struct {
	closed, behind bool
	leads          atomic.Bool
	campaigns      atomic.Int32
}

func (n *node) Leads() bool { return n.leads.Load() }

func (n *node) Campaign(context.Context) bool {
	if !n.closed {
		n.campaigns.Add(1)
		n.leads.Store(!n.behind)
	}
	return !n.closed
}

func TestElectionsStartOnlyWithoutALeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		winner, behind := &node{}, &node{behind: true}
		e := Start(t)
		for _, n := range []*node{winner, behind, {closed: true}} {
			e.Watch(n)
		}
		want := func(when string, campaigns int32) {
			t.Helper()
			time.Sleep(time.Minute)
			if !winner.Leads() || winner.campaigns.Load() != campaigns || behind.campaigns.Load() > campaigns {
				t.Fatalf("%s: %d and %d campaigns, want %d", when, winner.campaigns.Load(), behind.campaigns.Load(), campaigns)
			}
		}
		want("at the start", 1)
		winner.leads.Store(false)
		time.Sleep(electionTime / 2)
		winner.leads.Store(true)
		want("after a handover", 1)
		winner.leads.Store(false)
		want("after the loss of the leader", 2)
	})
}
