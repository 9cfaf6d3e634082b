package health

import (
	"fmt"
	"time"

	"millrace/broker/cluster/membership"
)

func damagedObjects(r *report) {
	for _, n := range r.Nodes {
		if n.Tier.DamagedObjects > 0 {
			r.add("node %d has found %d object(s) of tiered topics missing or damaged, and no replica has uploaded them again yet; millrace tier check --deep names them and says why",
				n.ID, n.Tier.DamagedObjects)
		}
	}
}

// stoppedTier reports a stop once, because it concerns all nodes.
func stoppedTier(r *report) {
	reason := ""
	for _, n := range r.Nodes {
		if n.Tier.NoStore {
			r.add("node %d has no object store although topics are tiered: restart it with --tier", n.ID)
		}
		if reason == "" {
			reason = n.Tier.Stopped
		}
	}
	if reason != "" {
		r.add("tiered storage uploads and deletes nothing, and the disks fill up: %s; see millrace tier claim --help", reason)
	}
}

func tierBacklog(r *report) {
	for _, n := range r.Nodes {
		t := &n.Tier
		backlog := fmt.Sprintf("%d MiB wait for their upload, the oldest records for %v", (t.BacklogBytes+1<<20-1)>>20, (time.Duration(t.BacklogMillis) * time.Millisecond).Round(time.Second))
		switch {
		case t.Stopped != "":
		case t.Failing:
			r.add("tiered storage fails on node %d: %s; %s", n.ID, backlog, t.LastError)
		case t.Late:
			r.add("tiered storage is behind on node %d: %s; millrace tier status says why", n.ID, backlog)
		}
	}
}

// publicFaults returns the faults without the texts that may name a topic or the store.
func publicFaults(f membership.Faults) membership.Faults {
	const hidden = "millrace tier status has the reason"
	if f.Tier.LastError = hidden; f.Tier.Stopped != "" {
		f.Tier.Stopped = hidden
	}
	f.Damage = publicDamage(f.Damage)
	if s := f.ProducerShortage; s != nil {
		f.ProducerShortage = &membership.ProducerShortage{Bytes: s.Bytes, Limit: s.Limit}
	}
	return f
}
