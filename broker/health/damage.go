package health

import (
	"fmt"
	"slices"
	"strings"

	"millrace/broker/membership"
)

// damageNamedMax is the number of findings of one node that a problem names.
const damageNamedMax = 5

func damagedRecords(r *report) {
	for _, n := range r.Nodes {
		switch {
		case n.DamagedPartitions == 0:
		case n.Damage == nil: // an older version, which does not heal
			r.add("%d partition(s) on node %d have damaged records: its broker log names them; stop the node and run millrace log repair", n.DamagedPartitions, n.ID)
		case len(n.Damage.List) == 0:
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
	stuck := slices.IndexFunc(report.List, func(d membership.Damage) bool { return d.Stuck != "" })
	if stuck < 0 {
		return text + ". The node is healing them"
	}
	return fmt.Sprintf("%s. Healing fails, and nothing is removed: %s. If no intact copy can return, stop the node and run: %s",
		text, report.List[stuck].Stuck, report.Repair)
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
