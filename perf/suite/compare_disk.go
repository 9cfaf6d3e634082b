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
	trialBytes = 8 << 30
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

// dirtyThreshold returns the dirty bytes from which the kernel writes all the time. The kernel computes it from
// vm.dirty_background_ratio or vm.dirty_background_bytes.
func dirtyThreshold() float64 { return vmstat("nr_dirty_background_threshold") }

// hidingTime returns how long a system at rest can take its load before it has to write to its segments at full rate.
// Kafka fills the page cache meanwhile, and Millrace its WAL.
func (p *contender) hidingTime() time.Duration {
	bytes := float64(p.srv.wal)
	if single(p.record.System) == sysKafka1 {
		bytes = dirtyThreshold() / float64(len(p.srv.nodes))
	}
	return time.Duration(bytes / max(p.speed, 1e6) * float64(time.Second))
}

// chargeWriteback adds to the measured time what the disk needs for the dirty bytes that have piled up above the threshold
// in it. A system that accepts more than the disk writes thus gets the disk's rate. speed is in bytes per second.
func (t *trial) chargeWriteback(threshold, speed float64) {
	piled, span := t.to.dirty-max(t.from.dirty, threshold), t.to.at.Sub(t.from.at).Seconds()
	if piled <= 0 || speed <= 0 || span <= 0 {
		return
	}
	r, owed := t.result, piled/speed
	r.set("writeback_seconds", owed)
	r.set("acknowledged_rate", r.get("rate"))
	for _, name := range []string{"rate", "mb"} {
		r.set(name, r.get(name)*span/(span+owed))
	}
}

// The machine is at rest if the disk gets less than restBytes per second and all brokers together use less than
// restCores, for the time of restPoll.
const (
	restPoll    = 400 * time.Millisecond
	restBytes   = 2 << 20
	restCores   = 0.15
	restTimeout = 10 * time.Second
)

// rest writes the page cache to the disk and waits until the machine is at rest. It sets c.rested, and returns the bytes
// per second at which the page cache was written.
func (c *comparison) rest(ctx context.Context) (speed float64) {
	dir, dirty, began := c.dataBase(), dirtyBytes(), time.Now()
	if f, err := os.Open(dir); err == nil {
		_ = unix.Syncfs(int(f.Fd())) // after an error the disk does not come to rest, which the result says
		_ = f.Close()
	}
	speed = dirty / time.Since(began).Seconds()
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
	return speed
}

// cpuWithout returns the CPU time in seconds of all servers but one.
func (c *comparison) cpuWithout(busy *server) (sum float64) {
	for _, srv := range c.servers {
		if srv == busy {
			continue
		}
		for _, n := range srv.nodes {
			used, _ := machine.ProcessCPU(n.proc.pid()) // alive reports brokers that have exited
			sum += used.Seconds()
		}
	}
	return sum
}
