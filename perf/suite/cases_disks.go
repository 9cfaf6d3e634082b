package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// measureDisks measures the produce rate on one, two and four disks, and on one disk to which every batch is written twice.
func measureDisks(ctx context.Context, c *comparison) error {
	limit, err := newWriteLimit()
	if err != nil {
		return fmt.Errorf("%w: loop devices and control groups need root: %w", errSkipped, err)
	}
	defer limit.remove()
	var disks []*loopDisk
	for range 4 {
		d, err := mountLoop(ctx, c.opts.dir, 32<<30)
		if err != nil {
			return err
		}
		defer d.close()
		if err := limit.set(d.device, c.plan.diskRate*1e6); err != nil {
			return err
		}
		disks = append(disks, d)
	}
	one, err := c.produceOn(ctx, sysD2, disks[:1], limit)
	if err != nil {
		return err
	}
	twice, err := c.produceOn(ctx, sysD2Log, disks[:1], limit)
	if err != nil {
		return err
	}
	c.add(fmt.Sprintf("One disk of %d MB/s", c.plan.diskRate), unitMB, one).beside("every batch written twice", twice)
	for _, n := range []int{2, 4} {
		rate, err := c.produceOn(ctx, sysD2, disks[:n], limit)
		if err != nil {
			return err
		}
		c.add(fmt.Sprintf("%d disks", n), unitMB, rate).beside("one disk", one)
	}
	return nil
}

// produceOn returns the MB/s that a new broker accepts on some disks.
func (c *comparison) produceOn(ctx context.Context, system string, disks []*loopDisk, limit *writeLimit) (float64, error) {
	for _, d := range disks {
		defer func() { _ = os.RemoveAll(filepath.Join(d.mount, "data")) }() // a leftover makes the next start fail
	}
	srv, err := c.serveWith(ctx, system, defaultSizes, func(srv *server) error {
		n := srv.nodes[0]
		for _, d := range disks {
			n.DataDirs = append(n.DataDirs, filepath.Join(d.mount, "data"))
		}
		// A new WAL file is filled with zeros first. A small WAL is complete before the warm-up ends.
		n.AddArgs("--shards", strconv.Itoa(len(disks)), "--wal-bytes", strconv.Itoa(len(disks)*128<<20))
		return nil
	})
	if err != nil {
		return 0, err
	}
	defer srv.close()
	if err := limit.apply(srv.leader().Child().PID()); err != nil {
		return 0, err
	}
	r, err := c.bench(ctx, srv, fmt.Sprintf("--raw -p 8 -c 64 --inflight 5 --batch 16KiB -s 1024 -w %s -d %s", c.window()*2/3, c.window()))
	return r.MBPerSec, err
}

// writeLimit is a control group that limits the bytes per second that its processes write to some devices.
type writeLimit struct{ dir, file, format string }

func newWriteLimit() (l *writeLimit, err error) {
	l = &writeLimit{"/sys/fs/cgroup/blkio", "blkio.throttle.write_bps_device", "%s %d"}
	if _, err := os.Stat(l.dir); errors.Is(err, os.ErrNotExist) { // version 2 of control groups
		l = &writeLimit{"/sys/fs/cgroup", "io.max", "%s wbps=%d"}
	}
	l.dir, err = os.MkdirTemp(l.dir, "perf-*")
	return l, err
}

func (l *writeLimit) set(device string, bytesPerSecond int) error {
	number, err := os.ReadFile(filepath.Join("/sys/block", filepath.Base(device), "dev"))
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(l.dir, l.file), fmt.Appendf(nil, l.format, strings.TrimSpace(string(number)), bytesPerSecond), 0o644)
}

func (l *writeLimit) apply(pid int) error {
	return os.WriteFile(filepath.Join(l.dir, "cgroup.procs"), []byte(strconv.Itoa(pid)), 0o644)
}

func (l *writeLimit) remove() { _ = os.Remove(l.dir) } // an empty group that stays does no harm
