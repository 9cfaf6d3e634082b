package promote

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"millrace/broker/mirror/copier"
	"millrace/internal/logging"
)

// absent is the refusal of a switch because the source does not have these topics.
type absent []string

func (a absent) Error() string { return "the source does not have " + logging.List(a) }

// absentIn returns the topics that the leaders take for deleted at the source. A topic that has only just gone missing is none of them.
func absentIn(states []copier.Partition) (topics absent) {
	for _, s := range states {
		if strings.Contains(s.Trouble, copier.TroubleDeleted) {
			topics = append(topics, s.Topic)
		}
	}
	slices.Sort(topics)
	return slices.Compact(topics)
}

// withWayOn adds the commands that help to an error about absent topics. patterns have chosen that many topics for the switch.
func (d *Driver) withWayOn(err error, patterns []string, chosen int) error {
	topics, ok := errors.AsType[absent](err)
	if !ok {
		return err
	}
	promote, others := "millrace mirror promote "+d.Mirror.Name+" --topics ", ""
	if len(topics) < chosen {
		without := slices.Clone(patterns)
		for _, name := range topics {
			without = append(without, "!"+name)
		}
		others = fmt.Sprintf("\n  to switch the other topics: %s'%s'", promote, strings.Join(without, ","))
	}
	return fmt.Errorf("%w. After a deletion at the source, the copy stays here:%s"+
		"\n  to keep the copy and write to it: %s%s --accept-loss\n  to drop the copy: millrace topic delete %s",
		err, others, promote, strings.Join(topics, ","), strings.Join(topics, " "))
}
