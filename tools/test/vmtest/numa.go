package main

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// ringStaysOnItsNode checks that the ring stays on node 1, which has the disks, while event loops on node 0 write to it
// and the kernel moves pages to the threads that use them.
func ringStaysOnItsNode(g *guest) string {
	setUp(g)
	// The kernel's scans begin sooner and follow each other faster than by default.
	g.sh(`echo 1 >/proc/sys/kernel/numa_balancing
mountpoint -q /sys/kernel/debug || mount -t debugfs debugfs /sys/kernel/debug
cd /sys/kernel/debug/sched/numa_balancing
echo 100 >scan_delay_ms; echo 100 >scan_period_min_ms; echo 200 >scan_period_max_ms; echo 4096 >scan_size_mb`)
	// With eight event loops the broker binds its threads as on a large machine.
	undo := restartWith(g, "num.network.threads=8\nmillrace.tail.ring.bytes=67108864")
	if log := journal(g, "info"); !strings.Contains(log, "shards_by_node=map[1:2]") {
		g.fail("the two shards are not bound to node 1:\n%s", log)
	}
	process := "/proc/" + g.sh("systemctl show --value -p MainPID millrace")
	w := newWorkload(g, largeTopic("numa", 8))
	w.start()
	w.advance(60) // more than the ring holds
	scans := numaScans(g, process)
	g.await("three more scans of the kernel's NUMA balancing", func() bool {
		w.poll()
		return numaScans(g, process) >= scans+3
	})
	w.stop()
	pages := ringPages(ask[string](g, "Read", process+"/smaps"), ask[string](g, "Read", process+"/numa_maps"))
	seen := fmt.Sprintf("the ring has %d MiB on the disks' node, and %d MiB on the other", pages[1]>>8, pages[0]>>8)
	if pages[1]>>8 < 32 || pages[0] > pages[1]/20 {
		g.fail("%s", seen)
	}
	undo()
	return seen
}

var scanCount = regexp.MustCompile(`numa_scan_seq\s*:\s*(\d+)`)

// numaScans returns how often NUMA balancing has gone through all memory of a process.
func numaScans(g *guest, process string) int {
	match := scanCount.FindStringSubmatch(ask[string](g, "Read", process+"/sched"))
	if match == nil {
		g.fail("%s/sched does not count the scans", process)
	}
	scans, err := strconv.Atoi(match[1])
	g.must(err)
	return scans
}

// ringPages returns the ring's pages of 4 KiB on the nodes 0 and 1. The ring's mappings are those that ask for huge
// pages (hg). Network buffers may do that too, but they reserve no swap space (nr).
func ringPages(smaps, numaMaps string) (pages [2]int) {
	ring, start := map[string]bool{}, ""
	for line := range strings.Lines(smaps) {
		if fields := strings.Fields(line); fields[0] == "VmFlags:" {
			ring[start] = slices.Contains(fields, "hg") && !slices.Contains(fields, "nr")
		} else if from, _, isRange := strings.Cut(fields[0], "-"); isRange {
			start = from
		}
	}
	for line := range strings.Lines(numaMaps) {
		fields := strings.Fields(line)
		for _, field := range fields {
			var node, n int
			if _, err := fmt.Sscanf(field, "N%d=%d", &node, &n); err == nil && ring[fields[0]] {
				pages[node] += n
			}
		}
	}
	return pages
}
