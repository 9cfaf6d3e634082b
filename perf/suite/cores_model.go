package main

import (
	"cmp"
	"fmt"
	"io"
	"slices"

	"millrace/broker/config"
)

// coreBound is the most requests per second that one resource allows.
type coreBound struct {
	resource string
	rate     float64
}

// coreBounds returns the bounds of a machine with so many cores, loops and shards, the lowest first. The busiest loop and the
// busiest driver keep their measured ratio to the average one.
func coreBounds(c threadCosts, cores, loops, shards int) []coreBound {
	bounds := []coreBound{
		{"all cores", 1e6 * float64(cores) / c.all},
		{"busiest loop", 1e6 * float64(loops) / (c.busiestLoop * coresLoops)},
		{"busiest driver", 1e6 * float64(shards) / (c.busiestDriver * coresShards)},
	}
	slices.SortFunc(bounds, func(a, b coreBound) int { return cmp.Compare(a.rate, b.rate) })
	return bounds
}

// writeCoreModel prints what the measured costs would allow on machines with 16 and 64 cores and default settings.
func writeCoreModel(w io.Writer, all []threadCosts) {
	defaults, err := config.New(nil)
	if err != nil {
		panic("BUG: the default settings are invalid: " + err.Error())
	}
	fmt.Fprintln(w, "\nA MODEL, not a measurement: the requests per second that these costs would allow one node; the first bound is the limit")
	for _, cores := range []int{16, 64} {
		s := defaults.Sizes(config.Machine{Cores: cores, MemoryBytes: int64(cores) << 32, DiskBytes: 1 << 42})
		fmt.Fprintf(w, "  %d cores: %d loops, %d shards\n", cores, s.NetworkThreads, s.Shards)
		for _, c := range all {
			fmt.Fprintf(w, "    %-41s", c.load)
			for _, b := range coreBounds(c, cores, s.NetworkThreads, s.Shards) {
				fmt.Fprintf(w, " %16s %10s", b.resource, grouped(b.rate))
			}
			fmt.Fprintln(w)
		}
	}
	fmt.Fprintln(w, "  The model leaves out disks, the network, interrupts and contention between cores. Costs fall when turns and commit\n"+
		"  groups grow, and they are small on a machine with fewer cores than threads. Expect an error of a factor of two or more.")
}
