package main

import (
	"context"
	"strconv"
	"syscall"
	"time"
)

// slowDiskLeadIn is for how long the disk has been slow when the measurement begins.
const slowDiskLeadIn = 15 * time.Second

// slowDiskCase has a row only on the volumes, because the machine's disk cannot be made slow.
var slowDiskCase = sharingCase{
	name: "slow", title: "None, but one of three volumes has taken 30 ms for the last 15 s", app: smallProducer, neighbour: slowVolume,
	disk: threeNodes, slow: true,
	note: "A Kafka that does not flush hardly notices the slow disk. " +
		"Its three JVMs share two cores and warm up only briefly, so its latency here is too high: read the row as a tie.",
}

// slowVolume makes the volume of the last node slow, and lets a producer that follows the leaders run for slowDiskLeadIn. Afterwards
// it restarts that node of Millrace, which would otherwise stay out of the next trial's topics for its hold-down.
func slowVolume(ctx context.Context, c *comparison, p *contender) (work, error) {
	srv, last := p.srv, len(p.srv.nodes)-1
	volume := c.volumes[last].proc
	volume.Signal(syscall.SIGUSR1)
	_, err := c.benchReport(ctx, srv, "-t", p.topic(), "-s", strconv.Itoa(eventBytes), "--rate", "2400", "-w", "0", "-d", slowDiskLeadIn.String(), "--drain", "60")
	if err != nil {
		volume.Signal(syscall.SIGUSR2)
		return nil, err
	}
	mend := func(ctx context.Context) error {
		if volume.Signal(syscall.SIGUSR2); !srv.millrace() {
			return nil
		}
		srv.lead = 0
		if _, err := srv.nodes[last].Terminate(); err != nil {
			return err
		}
		return srv.nodes[last].Start(ctx)
	}
	return func(ctx context.Context, t *trial) (*achievement, error) {
		sleep(ctx, t.window)
		return &achievement{ofApplication: true, check: func() error { return mend(ctx) }}, nil
	}, nil
}
