package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"millrace/engine/disk"
	"millrace/tools/millrace/machine"
)

// freeWanted is the free space below which a broker soon refuses records.
const freeWanted = 4 << 30

// logFreeWanted is freeWanted for a disk with the write-ahead log only. Its files are overwritten, and only
// checkpoints need more space.
const logFreeWanted = 512 << 20

// storageChecks checks the disk of each data directory and that of the write-ahead log.
func storageChecks(ctx context.Context, o Options) []Finding {
	checks := func(dir string, free int64) []Finding {
		o := o
		o.DataDir = dir
		findings := slices.Concat(fileSystemCheck(o, free), deviceCheck(o), flushCheck(ctx, o))
		for i := range findings {
			findings[i].Dir = dir
		}
		return findings
	}
	all := checks(o.DataDir, freeWanted)
	for _, dir := range o.MoreDirs {
		all = append(all, checks(dir, freeWanted)...)
	}
	if o.WALDir == "" {
		return all
	}
	for _, f := range checks(o.WALDir, logFreeWanted) {
		f.Subject = "log " + f.Subject
		all = append(all, f)
	}
	return all
}

func fileSystemCheck(o Options, freeWanted int64) []Finding {
	name, err := machine.FileSystem(o.DataDir)
	if err != nil {
		return []Finding{bad("data", fmt.Sprintf("%s: %v", o.DataDir, err), "name a directory that exists or can be made: --data-dir")}
	}
	total, free, err := machine.Disk(o.DataDir)
	if err != nil {
		return []Finding{bad("data", err.Error(), "")}
	}
	text := fmt.Sprintf("%s is on %s, %s free of %s", o.DataDir, name, sizeText(free), sizeText(total))
	var findings []Finding
	switch name {
	case "ext4", "xfs":
		findings = append(findings, good("data", "%s", text))
	case "tmpfs":
		findings = append(findings, bad("data", text+": this is memory, nothing on it survives a reboot", "use a directory on ext4 or XFS"))
	case "nfs", "9p", "fuse":
		findings = append(findings, weak("data", text+": flushes and locks over it promise less than those of a local file system", "use a local ext4 or XFS"))
	default:
		findings = append(findings, weak("data", text+": it copies on write or caches, so direct overwrites are slow", "use ext4 or XFS"))
	}
	if dir, err := machine.Existing(o.DataDir); err == nil && disk.FlushBlocksWrites(dir) {
		findings = append(findings, note("data", "before Linux 6.18 a flush on XFS blocks the writes to its file: on a volume with a long latency, bulk producers can lose a fifth of their rate",
			"use Linux 6.18 or later for such a volume"))
	}
	if free < freeWanted {
		findings = append(findings, weak("data", fmt.Sprintf("only %s free", sizeText(free)), "free some space: a full disk refuses records"))
	}
	return append(findings, writesCheck(o)...)
}

// scratch creates a temporary file in dir, or in the nearest existing directory above it.
func scratch(dir string) (name string, remove func(), err error) {
	existing, err := machine.Existing(dir)
	if err != nil {
		return "", nil, err
	}
	f, err := os.CreateTemp(existing, ".millrace-doctor-*")
	if err != nil {
		return "", nil, err
	}
	remove = func() { _ = os.Remove(f.Name()) } // a leftover is small, and its name shows its origin
	if err = errors.Join(f.Sync(), f.Close()); err != nil {
		remove()
		return "", nil, err
	}
	return f.Name(), remove, nil
}

func deviceCheck(o Options) []Finding {
	if _, err := machine.Existing(o.DataDir); err != nil {
		return nil // fileSystemCheck has reported it
	}
	devices, err := machine.Devices(o.DataDir)
	if err != nil {
		return []Finding{note("device", err.Error(), "")}
	}
	var findings []Finding
	for _, link := range devices {
		findings = append(findings, queueCheck(link)...)
	}
	return findings
}

// queueCheck checks the block device with this folder in /sys.
func queueCheck(link string) []Finding {
	discards := machine.HasMountOption(link, "discard")
	link = machine.WholeDevice(link) // the partition's device has no queue
	queue := func(name string) string { return readWord(filepath.Join(link, "queue", name)) }
	kind := "solid state"
	if queue("rotational") == "1" {
		kind = "rotating (or the hypervisor does not say)"
	}
	cache, fua := queue("write_cache"), queue("fua")
	text := fmt.Sprintf("%s, %s, scheduler %s, write cache: %s", filepath.Base(link), kind, chosen(queue("scheduler")), cmp.Or(cache, "unknown"))
	findings := []Finding{good("device", "%s", text)}
	switch {
	case cache == "write back" && fua != "1":
		findings = append(findings, note("device", "it caches writes and has no FUA: each commit costs a write and a flush of the whole cache", "a device with power-loss protection needs neither"))
	case cache == "write through":
		findings = append(findings, good("device", "it reports completed writes as durable, so a flush is cheap"))
	}
	if discards {
		findings = append(findings, note("device", "the file system is mounted with discard: while other programs delete large files, commits wait for tenths of a second",
			"mount without discard, and enable fstrim.timer"))
	}
	return append(findings, readAheadCheck(filepath.Join("/sys/block", filepath.Base(link), "queue/read_ahead_kb"))...)
}

// readAheadMax is how many KiB a device may read ahead before producers notice. The broker reads old records a
// megabyte at a time, but the kernel continues to read ahead as soon as they are sent.
const readAheadMax = 1024

// readAheadCheck checks the setting in file.
func readAheadCheck(file string) []Finding {
	kib, err := strconv.Atoi(readWord(file))
	if err != nil || kib <= readAheadMax {
		return nil
	}
	return []Finding{weak("device", fmt.Sprintf("the kernel reads up to %d KiB ahead: while consumers read old records, commits wait behind that", kib),
		fmt.Sprintf("echo %d > %s", readAheadMax, file))}
}

// chosen returns the word in brackets, with which a kernel file marks the current alternative.
func chosen(text string) string {
	if _, rest, ok := strings.Cut(text, "["); ok {
		if name, _, ok := strings.Cut(rest, "]"); ok {
			return name
		}
	}
	return cmp.Or(text, "unknown")
}

// The files of the flush measurement.
const (
	flushFileBytes = 32 << 20
	flushBlock     = 4096
	fillPiece      = 128 << 10
)

// suspiciousFlush is the time below which a flush shows that the device has power-loss protection, or that flushes
// are ignored.
const suspiciousFlush = 30 * time.Microsecond

// slowFlush is the time from which a flush makes durable writes slow.
const slowFlush = 5 * time.Millisecond

// flushCheck measures a durable write to a file like the log's, whose blocks were written before, and to a growing
// file for comparison.
func flushCheck(ctx context.Context, o Options) []Finding {
	if o.Measure <= 0 {
		return nil
	}
	written, err := measureFlush(ctx, o, true)
	if err != nil {
		return []Finding{bad("flush", err.Error(), "")}
	}
	growing, err := measureFlush(ctx, o, false)
	if err != nil {
		return []Finding{bad("flush", err.Error(), "")}
	}
	text := fmt.Sprintf("a durable write of 4 KiB takes %s (99%%: %s): %.0f commits a second, each shared by all that arrived meanwhile; on a growing file %s",
		written.median, written.p99, float64(time.Second)/float64(written.median), growing.median)
	switch {
	case written.median < suspiciousFlush:
		return []Finding{note("flush", text, "that is faster than a storage medium: either the device protects its cache from power loss, or something (a hypervisor, a controller) ignores flushes. Make sure which")}
	case written.median > slowFlush:
		return []Finding{weak("flush", text, "a device with power-loss protection flushes in microseconds; a topic with write.caching=true does not wait for the flush, but can lose its last records if all its replicas crash at once")}
	}
	return []Finding{good("flush", "%s", text)}
}

// flushTimes are measured durations of a durable write.
type flushTimes struct{ median, p99 time.Duration }

func measureFlush(ctx context.Context, o Options, overwrite bool) (flushTimes, error) {
	name, remove, err := scratch(o.DataDir)
	if err != nil {
		return flushTimes{}, err
	}
	defer remove()
	f, err := disk.OS().OpenFile(name, os.O_RDWR|disk.Direct, 0o600)
	if err != nil {
		return flushTimes{}, err
	}
	defer func() { _ = f.Close() }() // the file is removed
	size := int64(flushFileBytes)
	if overwrite {
		if size, err = fill(f, time.Now().Add(o.Measure)); err != nil {
			return flushTimes{}, err
		}
	}
	block := disk.AlignedAlloc(flushBlock)
	var times []time.Duration
	for at, end := int64(0), time.Now().Add(o.Measure); time.Now().Before(end) && ctx.Err() == nil; at += flushBlock {
		began := time.Now()
		if _, err := f.WriteAt(block, at%size); err != nil {
			return flushTimes{}, err
		}
		if err := f.Fdatasync(); err != nil {
			return flushTimes{}, err
		}
		times = append(times, time.Since(began))
	}
	if len(times) == 0 {
		return flushTimes{}, ctx.Err()
	}
	slices.Sort(times)
	return flushTimes{times[len(times)/2].Round(time.Microsecond), times[len(times)*99/100].Round(time.Microsecond)}, nil
}

// fill writes flushFileBytes, or as much as it can until a time, and returns how much that is. It flushes each piece, because a broker
// may run on the same disk, and is fenced if its writes wait for seconds behind a large flush.
func fill(f disk.File, until time.Time) (size int64, err error) {
	piece := disk.AlignedAlloc(fillPiece)
	for ; size == 0 || size < flushFileBytes && time.Now().Before(until); size += fillPiece {
		if _, err := f.WriteAt(piece, size); err != nil {
			return 0, err
		}
		if err := f.Fdatasync(); err != nil {
			return 0, err
		}
	}
	return size, nil
}
