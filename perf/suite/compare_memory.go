package main

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

const (
	reportingOrderFile = "/sys/module/page_reporting/parameters/page_reporting_order"
	// largestPageOrder is the order of the kernel's largest free blocks with pages of 4 KiB.
	largestPageOrder = 10
	// touchStep is the touched memory that is freed at a time.
	touchStep = 16 << 20
	// touchMax is the most memory that is touched for one slice.
	touchMax = 2 << 30
	// touchMargin allows for a slice that is faster than all earlier ones.
	touchMargin = 1.2
)

const (
	// figureCached is the MB that a slice has added to the page cache, at most.
	figureCached = "cached_mb"
	// figureEvicted is the MB that another program made the kernel reclaim during a slice.
	figureEvicted = "evicted_mb"
)

// reportsFreePages reports whether the text of reportingOrderFile says that this is a virtual machine that returns free memory to its host.
// The next use of such memory faults in the host, which can make writes to the page cache twenty times slower. Kafka would pay
// that for every record, and Millrace, which reuses its buffers, would not.
func reportsFreePages(text string) bool {
	order, err := strconv.Atoi(text)
	return err == nil && order >= 0 && order <= largestPageOrder
}

// cacheDemand estimates the bytes that the system's next slice adds to the page cache, from its earlier slices or its warm-up.
// It returns 0 for a cold read of Millrace. That read is slower than the release, and the disk stalls while the host takes back the surplus.
func (p *contender) cacheDemand(slice time.Duration) int {
	if p.row.cold && !isKafka(p.System) {
		return 0
	}
	most := 0.0
	for _, r := range p.Rounds {
		most = max(most, r.get(figureCached)*1e6)
	}
	if len(p.Rounds) == 0 && isKafka(p.System) {
		for _, s := range p.Warmup.Slices {
			most = max(most, s.Rate*slice.Seconds()*float64(p.row.size*p.row.setup.nodes()))
		}
	}
	return int(min(most*touchMargin, touchMax))
}

// preTouch touches memory, and then frees it evenly over the time of a slice. The kernel hands out the pages that were freed last, so
// the page cache grows without faults in the host. release frees what is left.
func preTouch(ctx context.Context, bytes int, slice time.Duration) (release func(), err error) {
	steps := (bytes + touchStep - 1) / touchStep
	if steps == 0 {
		return func() {}, nil
	}
	all, err := unix.Mmap(-1, 0, steps*touchStep, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANONYMOUS)
	if err != nil {
		return nil, fmt.Errorf("touch memory for the page cache: %w", err)
	}
	_ = unix.Madvise(all, unix.MADV_HUGEPAGE) // small pages only take longer
	for i := 0; i < len(all); i += os.Getpagesize() {
		all[i] = 1
	}
	ctx, cancel := context.WithCancel(ctx)
	began, done := time.Now(), make(chan struct{})
	go func() {
		defer close(done)
		for i := 0; i < steps && ctx.Err() == nil; i++ {
			_ = unix.Madvise(all[i*touchStep:][:touchStep], unix.MADV_DONTNEED) // this and Munmap fail only for a wrong range
			sleep(ctx, slice*time.Duration(i)/time.Duration(steps)-time.Since(began))
		}
		_ = unix.Munmap(all)
	}()
	return func() { cancel(); <-done }, nil
}

// evictedBytes returns how much programs have made the kernel reclaim through memory.reclaim, or 0 if the kernel does not count that.
func evictedBytes() float64 {
	text, _ := os.ReadFile("/proc/vmstat") // an error leaves no counter
	_, rest, _ := strings.Cut(string(text), "\npgsteal_proactive ")
	number, _, _ := strings.Cut(rest, "\n")
	pages, _ := strconv.ParseFloat(number, 64)
	return pages * float64(os.Getpagesize())
}

// evictions returns a sentence about Kafka's slices in which another program evicted cached pages, or "".
func (d *comparisonFile) evictions() string {
	var hit, all int
	for _, row := range d.Rows {
		for _, r := range row.system(sysKafka1).Rounds {
			if all++; r.get(figureEvicted) > 0 {
				hit++
			}
		}
	}
	if hit == 0 {
		return ""
	}
	return fmt.Sprintf("\nAnother program evicted cached pages during %d of Kafka's %d slices. Kafka depends more on the page cache, so that can favour Millrace.", hit, all)
}
