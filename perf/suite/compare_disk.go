package main

import (
	"context"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"millrace/tools/millrace/machine"
)

const (
	// freeShare is the inverse of the share of the disk below which Millrace writes large batches twice.
	freeShare = 8
	// trialBytes is the room that one trial may need.
	trialBytes = 4 << 30
)

// diskSpace returns the size and the free bytes of the file system of dir, or zeros if they are unknown.
func diskSpace(dir string) (total, free int64) {
	total, free, _ = machine.Disk(dir)
	return total, free
}

// shortOfRoom reports whether a trial could leave less than an eighth of a disk free.
func shortOfRoom(total, free int64) bool { return free-min(trialBytes, total/4) < total/freeShare }

// vmstat returns the sum of some counters of pages in /proc/vmstat, in bytes.
func vmstat(names ...string) (bytes float64) {
	text, _ := os.ReadFile("/proc/vmstat") // without it the sum is 0
	for _, name := range names {
		_, rest, _ := strings.Cut(string(text), "\n"+name+" ")
		value, _, _ := strings.Cut(rest, "\n")
		pages, _ := strconv.ParseFloat(value, 64) // as above
		bytes += pages * float64(os.Getpagesize())
	}
	return bytes
}

// dirtyBytes returns how much of the page cache is not on its disk yet.
func dirtyBytes() float64 { return vmstat("nr_dirty", "nr_writeback") }

// limitToDisk lowers the rate of a slice to the bytes per second that the disk writes, because the page cache can hide a slow disk
// for a slice, but not for long. A speed of 0 is unknown.
func (r *result) limitToDisk(speed float64) {
	share := speed / (r.get("mb") * 1e6)
	if speed == 0 || share >= 1 {
		return
	}
	r.set("acknowledged_rate", r.get("rate"))
	r.set("rate", r.get("rate")*share)
	r.set("mb", r.get("mb")*share)
	r.mark("in some slices it accepted more than the disk ever wrote, and the disk's rate counts")
}

// The machine is at rest if the disk gets less than restBytes per second and all brokers together use less than
// restCores, for the time of restPoll.
const (
	restPoll    = 200 * time.Millisecond
	restBytes   = 2 << 20
	restCores   = 0.15
	restTimeout = 3 * time.Second
)

// rest writes the page cache to the disk and waits until the machine is at rest. It sets c.rested and c.diskSpeed.
func (c *comparison) rest(ctx context.Context) {
	const telling = 64 << 20 // dirty bytes whose writeback shows the speed of the disk
	dir, dirty, began := c.dataBase(), dirtyBytes(), time.Now()
	if f, err := os.Open(dir); err == nil {
		_ = unix.Syncfs(int(f.Fd())) // after an error the disk does not come to rest, which the result says
		_ = f.Close()
	}
	if dirty >= telling {
		c.diskSpeed = max(c.diskSpeed, dirty/time.Since(began).Seconds())
	}
	c.rested = false
	for deadline := time.Now().Add(min(restTimeout, c.plan.warmupCap)); !c.rested && time.Now().Before(deadline) && ctx.Err() == nil; {
		sectors, _ := deviceCounters(dir)
		_, free := diskSpace(dir)
		cpu := c.cpuWithout(nil)
		sleep(ctx, restPoll)
		sectorsNow, _ := deviceCounters(dir)
		_, freeNow := diskSpace(dir)
		moved := max((sectorsNow-sectors)*sectorBytes, float64(freeNow-free)) // free space grows while files are removed
		c.rested = moved < restBytes*restPoll.Seconds() && c.cpuWithout(nil)-cpu < restCores*restPoll.Seconds()
	}
}

// cpuWithout returns the CPU time in seconds of all servers but one.
func (c *comparison) cpuWithout(busy *server) (sum float64) {
	for _, srv := range c.servers {
		if srv == busy {
			continue
		}
		for _, n := range srv.nodes {
			sum += n.Child().CPU().Seconds()
		}
	}
	return sum
}
