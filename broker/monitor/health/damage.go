package health

import (
	"fmt"
	"slices"
	"strings"

	"millrace/broker/cluster/membership"
)

// damageNamedMax is the number of findings of one node that a problem names.
const damageNamedMax = 5

func damagedRecords(r *report) {
	for _, n := range r.Nodes {
		switch {
		case n.DamagedPartitions == 0:
		case n.Damage == nil || len(n.Damage.List) == 0:
			r.add("%d partition(s) on node %d have damaged records: millrace cluster status names them", n.DamagedPartitions, n.ID)
		default:
			r.add("%d partition(s) on node %d have damaged records: %s", n.DamagedPartitions, n.ID, DescribeDamage(n.Damage, damageNamedMax))
		}
	}
}

// DescribeDamage names up to most findings of a node, and says what happens next.
func DescribeDamage(report *membership.DamageReport, most int) string {
	var places []string
	for _, d := range report.List[:min(most, len(report.List))] {
		if d.Whole {
			places = append(places, fmt.Sprintf("%s:%d as a whole, which ends at offset %d (%s)", d.Topic, d.Partition, d.To, d.Reason))
		} else {
			places = append(places, fmt.Sprintf("%s:%d offsets %d to %d in %s", d.Topic, d.Partition, d.From, d.To-1, d.File))
		}
	}
	text := strings.Join(places, ", ")
	if more := len(report.List) - len(places) + report.More; more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	obstacles := healingObstacles(report.List, most)
	if len(obstacles) == 0 {
		return text + ". The node is healing them"
	}
	text += ". Nothing is removed, but healing fails for " + strings.Join(obstacles, ". It fails for ")
	if report.Repair == "" {
		return text
	}
	return text + ". If no intact copy can return, stop the node and run: " + report.Repair
}

// healingObstacles returns why up to most partitions are not healed. Partitions with the same reason share an element.
func healingObstacles(list []membership.Damage, most int) (obstacles []string) {
	var reasons []string
	names := map[string][]string{}
	for _, d := range list {
		name := fmt.Sprintf("%s:%d", d.Topic, d.Partition)
		if d.Stuck == "" || slices.Contains(names[d.Stuck], name) {
			continue
		}
		if names[d.Stuck] = append(names[d.Stuck], name); len(names[d.Stuck]) == 1 {
			reasons = append(reasons, d.Stuck)
		}
	}
	for _, reason := range reasons[:min(most, len(reasons))] {
		named := names[reason][0]
		if more := len(names[reason]) - 1; more > 0 {
			named += fmt.Sprintf(" and %d more", more)
		}
		obstacles = append(obstacles, named+": "+reason)
	}
	return obstacles
}

func failingDirs(r *report) {
	for _, n := range r.Nodes {
		if n.Damage != nil && len(n.Damage.FailingDirs) > 0 {
			r.add("the disk of %s on node %d keeps producing damage: replace it", strings.Join(n.Damage.FailingDirs, " and of "), n.ID)
		}
	}
}

// publicDamage returns a report without topics and paths.
func publicDamage(report *membership.DamageReport) *membership.DamageReport {
	switch {
	case report == nil:
		return nil
	case len(report.FailingDirs) > 0:
		return &membership.DamageReport{FailingDirs: []string{"a data directory"}}
	}
	return &membership.DamageReport{}
}
