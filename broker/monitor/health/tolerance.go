package health

import (
	"fmt"
	"slices"
	"strings"

	"millrace/broker/cluster/membership"
	"millrace/engine/dirs"
	"millrace/raft"
)

// MayFail says which single node or rack may fail now. The first line is the verdict, and the others give the reasons. It returns
// nil without a controller.
func MayFail(s *membership.ClusterStatus) []string {
	t := s.Tolerance
	if t == nil {
		return nil
	}
	if refusing := refusingPartitions(s); refusing > 0 {
		return []string{fmt.Sprintf("the cluster has no node to spare: %d partition(s) refuse records already, for lack of disk space", refusing)}
	}
	verdict, reasons := describeOutages("node", t.Nodes)
	if len(t.Racks) > 1 {
		racks, more := describeOutages("rack", t.Racks)
		verdict, reasons = verdict+", and "+racks, append(reasons, more...)
	}
	if p := s.Partitions; p.Offline+p.UnderMinISR > 0 && strings.Contains(verdict, "survives") {
		verdict += ", apart from the partitions that cannot be written already"
	}
	if t.NoSpare.Count > 0 && len(s.Nodes) > 1 {
		reasons = append(reasons, nameCount(t.NoSpare)+" have no replica to spare by their replication factor and min.insync.replicas")
	}
	return append([]string{"the cluster " + verdict}, reasons...)
}

// refusingPartitions counts the partitions whose leader has only full disks.
func refusingPartitions(s *membership.ClusterStatus) (n int) {
	for _, node := range s.Nodes {
		if node.DiskFull && !slices.ContainsFunc(node.Dirs, func(d dirs.Status) bool { return d.Condition == dirs.Online && !d.Full }) {
			n += node.Leads
		}
	}
	return n
}

// describeOutages names the nodes or racks that may fail, and has a reason for each group of others with the same effect.
func describeOutages(kind string, outages []membership.Outage) (verdict string, reasons []string) {
	var effects []string
	names := map[string][]string{}
	for _, o := range outages {
		name, effect := o.Rack, effectOf(o)
		if o.Node != nil {
			name = fmt.Sprint(*o.Node)
		}
		if names[effect] = append(names[effect], name); effect != "" && !slices.Contains(effects, effect) {
			effects = append(effects, effect)
		}
	}
	for _, effect := range effects {
		reasons = append(reasons, fmt.Sprintf("without %s %s, %s", kind, list(names[effect], "or"), effect))
	}
	switch {
	case len(names[""]) == 0:
		return "has no " + kind + " to spare", reasons
	case len(reasons) == 0:
		return "survives the loss of any one " + kind, nil
	}
	return "survives the loss of " + kind + " " + list(names[""], "or"), reasons
}

func effectOf(o membership.Outage) string {
	var effects []string
	if o.LosesQuorum {
		effects = append(effects, "the metadata would lose its quorum")
	}
	if o.Offline > 0 {
		effects = append(effects, fmt.Sprintf("%d partition(s) would go offline", o.Offline))
	}
	if o.UnderMinISR > 0 {
		effects = append(effects, fmt.Sprintf("%d partition(s) would refuse acks=all", o.UnderMinISR))
	}
	return list(effects, "and")
}

// list joins words as in "a, b or c".
func list(words []string, conjunction string) string {
	if last := len(words) - 1; last > 0 {
		return strings.Join(words[:last], ", ") + " " + conjunction + " " + words[last]
	}
	return strings.Join(words, "")
}

func nameCount(c membership.PartitionCount) string {
	names := strings.Join(c.Examples, ", ")
	switch {
	case names == "":
		return fmt.Sprintf("%d partition(s)", c.Count)
	case c.Count > len(c.Examples):
		names += ", ..."
	}
	return fmt.Sprintf("%d partition(s) (%s)", c.Count, names)
}

func mayFail(s *membership.ClusterStatus, node int32) bool {
	return s.Tolerance != nil && slices.ContainsFunc(s.Tolerance.Nodes, func(o membership.Outage) bool { return o.MayFail && o.Node != nil && *o.Node == node })
}

func crowdedPartitions(r *report) {
	if r.Tolerance == nil || r.Tolerance.Crowded.Count == 0 {
		return
	}
	advice := "millrace cluster balance spreads them"
	if r.Balance != nil && r.Balance.Moving[raft.MoveRacks] > 0 {
		advice = "the spreading has begun; see millrace cluster moves"
	}
	r.add("%s depend on one rack, although there are enough racks: %s", nameCount(r.Tolerance.Crowded), advice)
}

// publicTolerance returns the tolerance without the names of topics.
func publicTolerance(t *membership.Tolerance) *membership.Tolerance {
	if t == nil {
		return nil
	}
	return &membership.Tolerance{
		Nodes: t.Nodes, NoSpare: membership.PartitionCount{Count: t.NoSpare.Count}, Crowded: membership.PartitionCount{Count: t.Crowded.Count},
	}
}
