package health

import (
	"fmt"
	"slices"

	"millrace/broker/cluster/membership"
	"millrace/engine/dirs"
)

// The checks here are for nodes with several data directories; other nodes have no NodeStatus.Dirs.

// outages has the words for each condition that takes a directory's replicas offline.
var outages = map[dirs.Condition]string{dirs.Failed: "has failed", dirs.Hanging: "hangs", dirs.Missing: "is missing"}

// HasOfflineDir reports whether a data directory of a node has failed, hangs or is missing.
func HasOfflineDir(n *membership.NodeStatus) bool {
	return slices.ContainsFunc(n.Dirs, func(d dirs.Status) bool { return outages[d.Condition] != "" })
}

func offlineDirs(r *report) {
	for _, n := range r.Nodes {
		for _, d := range n.Dirs {
			switch outage := outages[d.Condition]; {
			case outage == "":
			case d.Path == "":
				r.add("%s %s: %d replica(s) are offline; millrace cluster status says what to do", nameDir(n.ID, &d), outage, d.Replicas)
			default:
				r.add("%s %s (%s): %d replica(s) are offline; %s", nameDir(n.ID, &d), outage, d.Reason, d.Replicas, d.Advice)
			}
		}
	}
}

func fullDirs(r *report) {
	for _, n := range r.Nodes {
		for _, d := range n.Dirs {
			if d.Full && d.Condition == dirs.Online {
				r.add("%s is full: its %d replica(s) refuse records until it has room; enlarge it or move replicas to another directory, "+
					"or else delete topics or records, or lower retention. %s", nameDir(n.ID, &d), d.Replicas, toFree(d.BytesToFree))
			}
		}
	}
}

// unusedDirs reports the paths of log.dirs that hold none of the node's directories. No replica is offline because of them.
func unusedDirs(r *report) {
	for _, n := range r.Nodes {
		for _, d := range n.Dirs {
			switch {
			case d.Condition != dirs.Unused:
			case d.Path == "":
				r.add("node %d does not use one of the paths in log.dirs; millrace cluster status says why", n.ID)
			default:
				r.add("node %d does not use the path %s in log.dirs: %s", n.ID, d.Path, d.Reason)
			}
		}
	}
}

func nameDir(node int32, d *dirs.Status) string {
	if d.Path == "" {
		return fmt.Sprintf("a data directory of node %d", node)
	}
	return fmt.Sprintf("the data directory %s of node %d", d.Path, node)
}

// publicDirs returns the directories without their paths, and without the texts that may contain one.
func publicDirs(all []dirs.Status) (public []dirs.Status) {
	for _, d := range all {
		public = append(public, dirs.Status{Condition: d.Condition, Replicas: d.Replicas, Full: d.Full})
	}
	return public
}
