package health

import (
	"fmt"
	"slices"
	"time"

	"millrace/broker/cluster/membership"
	"millrace/broker/cluster/pace"
)

func hangingDisks(r *report) {
	for _, n := range r.Nodes {
		for _, d := range n.Stalls {
			if d.Hangs == 0 {
				continue
			}
			lost := ""
			if len(r.Nodes) > 1 {
				lost = ". If the disk is lost, stop the node"
			}
			r.add("%s hangs: a flush has been unfinished for %v; check the device and the kernel's log. "+
				"The node runs, and returns by itself when the disk responds%s",
				nameDisk(n.ID, d), d.Hangs.Duration().Round(time.Second), lost)
		}
	}
}

// slowDisks reports the stalling disks that stand out, unless stragglers has. Their nodes stay in the ISRs, so they delay the partitions
// that they follow too.
func slowDisks(r *report) {
	for _, n := range r.Nodes {
		for _, d := range n.Stalls {
			if !d.Slow || d.Hangs > 0 || n.IsSlow(pace.Disk) || !standsOut(r.ClusterStatus, n.ID, d) {
				continue
			}
			relief := fmt.Sprintf("millrace cluster drain %d moves its replicas away, if there are nodes to take them", n.ID)
			if mayFail(r.ClusterStatus, n.ID) {
				relief = "Stopping the node ends the delay, and the cluster can do without it now"
			}
			r.add("%s; acks=all waits for it wherever the node is in sync, also in maintenance. Check the device, the kernel's log, and what else writes to it. %s",
				describeSlow(n.ID, d), relief)
		}
	}
}

// busyDisks reports the slow disks that do not stand out. Load explains them as well as a fault does.
func busyDisks(r *report) {
	for _, n := range r.Nodes {
		for _, d := range n.Stalls {
			if d.Slow && d.Hangs == 0 && !n.IsSlow(pace.Disk) && !standsOut(r.ClusterStatus, n.ID, d) {
				r.add("%s; it may be overloaded: check the load and the device", describeSlow(n.ID, d))
			}
		}
	}
}

// standsOut reports whether most other nodes with replicas stall for less than a quarter of the time that a disk does.
func standsOut(s *membership.ClusterStatus, node int32, d membership.DiskStall) bool {
	calm, others := 0, 0
	for _, n := range s.Nodes {
		if n.ID == node || !n.Up() || n.InSync == 0 {
			continue
		}
		if others++; !slices.ContainsFunc(n.Stalls, func(o membership.DiskStall) bool { return 4*o.Percent >= d.Percent }) {
			calm++
		}
	}
	return 2*calm > others
}

func describeSlow(node int32, d membership.DiskStall) string {
	return fmt.Sprintf("%s is slow: flushes of up to %v took %d%% of the last half minute",
		nameDisk(node, d), d.Longest.Duration().Round(100*time.Millisecond), d.Percent)
}

func nameDisk(node int32, d membership.DiskStall) string {
	if d.Path == "" {
		return fmt.Sprintf("the disk of node %d", node)
	}
	return fmt.Sprintf("the disk of node %d (%s)", node, d.Path)
}

// publicStalls returns the stalls without their paths.
func publicStalls(stalls []membership.DiskStall) []membership.DiskStall {
	stalls = slices.Clone(stalls)
	for i := range stalls {
		stalls[i].Path = ""
	}
	return stalls
}
