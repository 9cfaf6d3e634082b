package main

import (
	"context"
	"errors"
	"slices"
	"time"

	"millrace/tools/test/chaos/fault"
	"millrace/tools/test/chaos/history"
)

// healTimeout is the time limit for finding and healing all damage after the last fault.
const healTimeout = 3 * time.Minute

// withDamage makes about a fifth of the faults damage blocks, and as many a WAL.
func (t *test) withDamage(faults []fault.Fault) []fault.Fault {
	return append(faults, slices.Repeat([]fault.Fault{t.damage.Fault(), t.walDamage.Fault()}, 1+len(faults)/3)...)
}

// awaitHealing has the nodes read all their records until they find no damage. compare then checks their directories.
func (t *test) awaitHealing(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, healTimeout)
	defer cancel()
	if err := t.cluster.Operate(ctx, "verify"); err != nil {
		t.recorder.Add(history.Event{Kind: history.Differ, Text: "damage does not heal: " + err.Error()})
	}
}

// countDamage logs what has become of the damaged blocks.
func (t *test) countDamage() error {
	c := t.damage.Count()
	t.o.log.Info("damaged blocks", "damaged", c.Damaged, "healed", c.Healed, "wiped_with_their_node", c.Wiped, "left", c.Left)
	t.o.log.Info("WALs damaged in a crash of all nodes", "flipped_bit", t.walDamage.Flipped, "lost_writes", t.walDamage.Shortened)
	if c.Damaged == 0 {
		return errors.New("no block was damaged: the run was too short")
	}
	return nil
}
