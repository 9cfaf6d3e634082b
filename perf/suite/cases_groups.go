package main

import (
	"context"
	"errors"
	"slices"
	"strings"
)

// measureGroups runs the rows of large consumer groups, and takes their main figures.
func measureGroups(ctx context.Context, c *comparison) error {
	all := map[string]*result{}
	for _, w := range memberships() {
		r := c.one(ctx, newContender(w, sysD2, c.window()))
		if r.Rounds == 0 {
			return errors.New(strings.Join(slices.Concat(r.Errors, r.Marks), "; "))
		}
		all[w.id] = r
	}
	joins, restarts := all["R10k"], all["R50"]
	c.add("10,000 members join one group", "s", joins.get("joined_s"))
	c.add("Each of them has its partition", "s", joins.get("settled_s"))
	c.add("CPU time of the stable group", "% of a core", 100*joins.get("stable_core")).beside("no group", 100*joins.get("idle_core"))
	c.add("A rolling restart of 50 consumers of 1,000 partitions, until the group is stable", "s", restarts.get("restarted_s"))
	c.add("Longest pause in partitions that keep their consumer", "ms", restarts.get("kept_gap")).beside("no restart", restarts.get("calm_gap"))
	return nil
}
