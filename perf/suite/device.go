package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"millrace/tools/millrace/machine"
)

// The kinds of work of a device.
const (
	deviceFlush = "flushes"
	deviceWAL   = "write-ahead log"
	deviceWrite = "segments and others"
	deviceRead  = "reading"
	deviceIdle  = "idle"
)

// span is a range of bytes on a device.
type span struct{ from, to uint64 }

// deviceEvents are the events when the kernel passes a request to a driver, and when the request is complete.
const deviceEvents = "block:block_rq_issue,block:block_rq_complete"

// watchDevice records the requests of the data directory's device for d. The function that it returns evaluates the
// recording and returns the share of time for each kind of work; nil if perf or the filesystem does not provide the data.
func (p *probes) watchDevice(ctx context.Context, srv *server, d time.Duration) (read func() map[string]float64) {
	nothing := func() map[string]float64 { return nil }
	disk, first := wholeDisk(srv.dir)
	if disk == "" {
		return nothing
	}
	file, err := os.CreateTemp("", "perf-device-*")
	if err != nil {
		return nothing
	}
	_ = file.Close() // perf writes the file
	remove := func() { _ = os.Remove(file.Name()) }
	if exec.CommandContext(ctx, p.perf, "record", "-q", "-a", "-e", deviceEvents, "-o", file.Name(), "--", "sleep", fmt.Sprintf("%.1f", d.Seconds())).Run() != nil {
		remove()
		return nothing
	}
	var log []span
	for _, n := range srv.nodes {
		log = append(log, logExtents(n.Child().PID(), first)...)
	}
	return func() map[string]float64 {
		defer remove()
		out, err := exec.CommandContext(ctx, p.perf, "script", "-i", file.Name(), "-F", "time,event,trace").Output()
		if err != nil {
			return nil
		}
		return deviceShares(out, disk, log)
	}
}

// wholeDisk returns the disk of dir, as major,minor, and the offset in bytes at which dir's partition begins.
func wholeDisk(dir string) (number string, first uint64) {
	device, err := machine.Device(dir)
	if err != nil {
		return "", 0
	}
	text, err := os.ReadFile(filepath.Join(machine.WholeDevice(device), "dev"))
	if err != nil {
		return "", 0
	}
	if start, err := os.ReadFile(filepath.Join(device, "start")); err == nil {
		sector, _ := strconv.ParseUint(strings.TrimSpace(string(start)), 10, 64)
		first = sector * sectorBytes
	}
	return strings.Replace(strings.TrimSpace(string(text)), ":", ",", 1), first
}

const sectorBytes = 512

// logExtents returns the location on disk of the write-ahead logs of a broker, or of the files of a null broker.
func logExtents(pid int, first uint64) (all []span) {
	open, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid)) // the pattern is valid
	for _, fd := range open {
		name, err := os.Readlink(fd)
		if base := filepath.Base(name); err == nil && (strings.HasPrefix(base, "wal-") || strings.HasPrefix(base, "nullbroker-")) {
			all = append(all, extents(fd, first)...)
		}
	}
	return all
}

// extents returns the location of a file on a disk whose filesystem begins at first; nil if the filesystem does not
// support FS_IOC_FIEMAP.
func extents(name string, first uint64) (all []span) {
	const fiemap, most = 0xc020660b, 512
	var q struct { // struct fiemap of linux/fiemap.h
		start, length              uint64
		flags, mapped, extentCount uint32
		_                          uint32
		extents                    [most]struct {
			logical, physical, length uint64
			_                         [2]uint64
			flags                     uint32
			_                         [3]uint32
		}
	}
	f, err := os.Open(name)
	if err != nil {
		return nil
	}
	defer func() { _ = f.Close() }() // the file was only read
	q.length, q.extentCount = 1<<63, most
	if _, _, errno := unix.Syscall(unix.SYS_IOCTL, f.Fd(), fiemap, uintptr(unsafe.Pointer(&q))); errno != 0 {
		return nil
	}
	for _, e := range q.extents[:q.mapped] {
		all = append(all, span{first + e.physical, first + e.physical + e.length})
	}
	return all
}

// deviceShares evaluates the output of `perf script`. A request counts from the completion of the previous one, because
// most devices of virtual machines handle one at a time.
func deviceShares(script []byte, disk string, log []span) map[string]float64 {
	issued := map[uint64]float64{}
	spent := map[string]float64{}
	var began, last, busy float64
	for line := range strings.Lines(string(script)) {
		e, ok := parseDeviceEvent(line, disk)
		if !ok {
			continue
		}
		if began == 0 {
			began, last = e.at, e.at
		}
		if e.issued {
			issued[e.place] = e.at
			continue
		}
		if since, ok := issued[e.place]; ok {
			delete(issued, e.place)
			served := e.at - max(since, last)
			spent[e.kind(log)] += served
			busy += served
			last = e.at
		}
	}
	if last <= began {
		return nil
	}
	spent[deviceIdle] = last - began - busy
	for kind := range spent {
		spent[kind] /= last - began
	}
	return spent
}

// deviceEvent is the start or the completion of a request.
type deviceEvent struct {
	at     float64 // seconds
	issued bool
	flags  string // as written by blk_fill_rwbs() in the kernel
	place  uint64 // offset in bytes; flushPlace for a flush
}

// flushPlace is the place of a flush, which has no offset. The kernel has one flush in flight at a time.
const flushPlace = ^uint64(0)

// parseDeviceEvent parses a line such as
//
//	1578.446575: block:block_rq_issue: 254,0 WS 4096 () 332701344 + 8 be,0,4 [millrace]
func parseDeviceEvent(line, disk string) (e deviceEvent, ok bool) {
	f := strings.Fields(line)
	of, plus := slices.Index(f, disk), slices.Index(f, "+")
	if of < 2 || plus < of+3 {
		return e, false
	}
	at, errAt := strconv.ParseFloat(strings.TrimSuffix(f[of-2], ":"), 64)
	sector, errPlace := strconv.ParseUint(f[plus-1], 10, 64)
	e = deviceEvent{at: at, issued: strings.Contains(f[of-1], "issue"), flags: f[of+1], place: sector * sectorBytes}
	if e.flags[0] == 'F' {
		e.place = flushPlace
	}
	return e, errAt == nil && errPlace == nil
}

// kind returns the kind of work of a request.
func (e deviceEvent) kind(log []span) string {
	switch {
	case e.place == flushPlace:
		return deviceFlush
	case e.flags[0] == 'R':
		return deviceRead
	case slices.ContainsFunc(log, func(s span) bool { return e.place >= s.from && e.place < s.to }):
		return deviceWAL
	}
	return deviceWrite
}
