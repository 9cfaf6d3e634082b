package main

import (
	"context"
	"fmt"
	"time"

	"millrace/internal/testkit/process"
)

// hostReclaims is the time in which a virtual machine returns freed memory to its host. All its programs can stall meanwhile.
const hostReclaims = 5 * time.Second

// coldShare is the share of a cold read's bytes that must come from the device.
const coldShare = 0.9

// makeCold removes all records of a system from the memory. Millrace is restarted for that: it has records in its own memory.
func (c *comparison) makeCold(ctx context.Context, srv *server) error {
	var restarted process.Group
	if srv.resume(); srv.millrace() {
		restarted = srv.running()
	}
	if err := restarted.Each(func(n *process.Process) error { _, err := n.Terminate(); return err }); err != nil {
		return err
	}
	if err := restarted.Start(ctx); err != nil {
		return err
	}
	for _, n := range srv.nodes {
		forget(n.Dir) // after the start, which reads files too
	}
	evicted := time.Now()
	if c.touch && !c.plan.brief {
		sleep(ctx, hostReclaims-time.Since(evicted))
	}
	return nil
}

// requireCold makes a round invalid if a read of so many MB was served from the memory.
func (r *result) requireCold(mb float64) {
	if device := r.get(figureDeviceRead); device < coldShare*mb {
		r.mark(fmt.Sprintf("%s: only %.0f of %.0f MB came from the device", markVoid, device, mb))
	}
}
