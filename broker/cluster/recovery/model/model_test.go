package model

import (
	"flag"
	"runtime/debug"
	"strings"
	"testing"

	"millrace/raft/metadata"
)

var large = flag.Bool("model.large", false, "explore the large instances too, which takes over an hour and more than 12 GB")

const (
	newest = metadata.MaxLevel
	before = metadata.RecoveryLevel - 1
)

var small = map[string]instance{
	"crashes":                          {level: newest, minISR: 2, budget: budget{records: 2, crashes: 3}},
	"a lost write and moves":           {level: newest, minISR: 1, budget: budget{records: 1, crashes: 3, lostWrites: 1, moves: 2}},
	"stale leaders":                    {level: newest, minISR: 1, budget: budget{records: 2, crashes: 1, lostWrites: 1, cuts: 1}},
	"write caching":                    {level: newest, minISR: 2, caching: true, budget: budget{records: 1, crashes: 3, commands: 1}},
	"without the ELR":                  {level: newest, minISR: 2, noELR: true, budget: budget{records: 2, crashes: 3}},
	"crashes at the level before":      {level: before, minISR: 2, budget: budget{records: 2, crashes: 3}},
	"a lost write at the level before": {level: before, minISR: 1, budget: budget{records: 1, crashes: 3, lostWrites: 1, moves: 2}},
	"write caching during finalize":    {level: before, minISR: 2, caching: true, budget: budget{records: 1, crashes: 2, finalizes: 1, delays: 1}},
}

var big = map[string]instance{
	"more crashes, and hand-overs": {level: newest, minISR: 2, budget: budget{records: 2, crashes: 4, lostWrites: 1, handOvers: 1}},
	"late verdicts, and moves":     {level: newest, minISR: 2, budget: budget{records: 1, crashes: 3, lostWrites: 1, moves: 2, delays: 1}},
	"two nodes are cut off":        {level: newest, minISR: 2, budget: budget{records: 2, crashes: 1, lostWrites: 1, cuts: 2}},
	"caching and a stale leader":   {level: newest, minISR: 1, caching: true, budget: budget{records: 2, crashes: 2, cuts: 1}},
	"caching and moves":            {level: newest, minISR: 1, caching: true, budget: budget{records: 1, crashes: 3, moves: 1, commands: 1}},
	"caching and a hand-over":      {level: newest, minISR: 2, caching: true, budget: budget{records: 2, crashes: 3, handOvers: 1}},
	"stale leaders and finalize":   {level: before, minISR: 1, budget: budget{records: 2, crashes: 2, cuts: 1, finalizes: 1}},
	"before the ELR was kept":      {level: metadata.WitnessLevel - 1, minISR: 2, budget: budget{records: 2, crashes: 4}},
}

func TestMain(m *testing.M) {
	debug.SetGCPercent(400)
	m.Run()
}

func TestEveryScheduleIsSafeAndRecovers(t *testing.T) {
	run := func(instances map[string]instance) {
		for name, in := range instances {
			t.Run(name, func(t *testing.T) {
				if testing.Short() && name != "without the ELR" {
					t.Skip("each instance takes some seconds")
				}
				states, violation := explore(&in)
				if t.Logf("%d states", states); violation != "" {
					t.Error(violation)
				}
			})
		}
	}
	if run(small); *large {
		run(big)
	}
}

// TestModelFindsTheFaultsOfEarlierReleases: each instance differs from one that passes only in the rule of its release.
func TestModelFindsTheFaultsOfEarlierReleases(t *testing.T) {
	if testing.Short() {
		t.Skip("each instance takes some seconds")
	}
	for fault, c := range map[string]struct {
		instance string
		rule     func(*instance)
	}{
		"a replica that was created again is a witness": {"a lost write at the level before", func(in *instance) { in.remembers = wasEligible }},
		"a replica that was eligible is a witness":      {"crashes at the level before", func(in *instance) { in.remembers = exceptNewcomers }},
		"a reassignment deletes the last good copy":     {"a lost write at the level before", func(in *instance) { in.movesAnyway = true }},
	} {
		t.Run(fault, func(t *testing.T) {
			in := small[c.instance]
			c.rule(&in)
			if _, violation := explore(&in); !strings.HasPrefix(violation, "SAFETY") {
				t.Errorf("the loss was not found: %q", violation)
			} else {
				t.Log(violation)
			}
		})
	}
}
