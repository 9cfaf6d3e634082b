package health

import "millrace/broker/cluster/pace"

// stragglers reports the disks that are much slower than those of the other nodes, and the nodes that have stepped back for that.
func stragglers(r *report) {
	const check = "Check the device, the kernel's log, and what else writes to it"
	for _, n := range r.Nodes {
		for _, f := range n.Slow.Parts {
			switch {
			case f.Part != pace.Disk || n.DiskHangs():
			case n.Slow.SteppedBack:
				r.add("%s is slow: a commit takes %.0f ms. The node has stepped back from the partitions that can do without it, "+
					"and returns by itself when it is needed or its disk is fast again. %s", f, f.Millis, check)
			default:
				r.add("%s is slow: a commit takes %.0f ms, and acks=all waits for it. %s. The node does not step back while another one has "+
					"or does not respond, or while millrace.slow.disk.step.back is false", f, f.Millis, check)
			}
		}
		if n.Slow.SteppedBack && !n.IsSlow(pace.Disk) {
			r.add("node %d has stepped back because its disk was slow; it returns by itself if the disk stays fast", n.ID)
		}
	}
}

// slowLinks reports the links that producers wait for. That is not a problem, because a distant node is slow by design.
func slowLinks(r *report) {
	for _, n := range r.Nodes {
		for _, f := range n.Slow.Parts {
			if f.Part == pace.Link {
				r.add("%s is slow: acks=all waits %.0f ms for it, which the disks do not explain; check the network and the CPU load there", f, f.Millis)
			}
		}
	}
}
