package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"
)

// measureStarts measures a graceful shutdown, and the starts after it and after kill -9, with records in many partitions.
func measureStarts(ctx context.Context, c *comparison) error {
	srv, err := c.serve(ctx, sysD2, defaultSizes)
	if err != nil {
		return err
	}
	defer srv.close()
	partitions, n := cmp.Or(c.plan.partitions, 10_000), srv.nodes[0]
	with := " with " + grouped(float64(partitions)) + " partitions"
	if err := c.command(ctx, srv, fmt.Sprint("topic create many -p ", partitions), nil); err != nil {
		return err
	}
	for _, graceful := range []bool{true, false} {
		if _, err := c.bench(ctx, srv, "--raw -c 8 --inflight 5 --batch 8KiB -s 1024 -t many -w 0 -d 5"); err != nil {
			return err
		}
		after, began := "The start after that", time.Now()
		if !graceful {
			after = "The start after `kill -9`"
			n.Child().Kill()
		} else if _, err := n.Terminate(); err != nil {
			return err
		} else {
			c.add("A graceful shutdown"+with, "ms", millisSince(began))
		}
		forget(srv.dir)
		took, err := srv.timedStart(ctx)
		if err != nil {
			return err
		}
		now := srv.sample()
		c.add(after, "ms", took)
		c.add(after, "MB read", bytesRead(n.Child().PID())/1e6)
		c.add(after, "MB resident", now.rss()/1e6)
	}
	return nil
}

// bytesRead returns how much a process has read from devices, or 0 if the kernel does not count that.
func bytesRead(pid int) float64 {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/io", pid))
	_, rest, _ := strings.Cut(string(text), "read_bytes: ")
	value, _, _ := strings.Cut(rest, "\n")
	bytes, _ := strconv.ParseFloat(value, 64)
	return bytes
}
