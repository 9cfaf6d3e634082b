package broker

import (
	"fmt"
	"runtime"
	"syscall"

	"millrace/broker/config"
	"millrace/engine"
	"millrace/engine/disk"
	"millrace/netpoll"
)

// machine returns the cores, memory and disk size, which default sizes depend on.
func machine(dir string) (config.Machine, error) {
	m := config.Machine{Cores: runtime.NumCPU(), MemoryBytes: 4 << 30}
	var si syscall.Sysinfo_t
	if err := syscall.Sysinfo(&si); err == nil {
		m.MemoryBytes = int64(si.Totalram) * int64(si.Unit)
	}
	fs := disk.OS()
	if err := fs.MkdirAll(dir, disk.DirPerm); err != nil {
		return m, err
	}
	_, total, err := fs.Statfs(dir)
	if err != nil {
		return m, err
	}
	m.DiskBytes = total
	return m, nil
}

// fetchPartsMax returns the limit for the partitions of all waiting Fetch requests, and for those of all fetch sessions.
// Each of the two may take 1/32 of the memory.
func fetchPartsMax(m config.Machine) int64 {
	const each = 256 // bytes
	return max(m.MemoryBytes/32, 64<<20) / each
}

// openFilesMax returns the process's limit of open files.
func openFilesMax() int {
	var l syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &l); err != nil {
		return 1024
	}
	return int(min(l.Cur, 1<<30))
}

// connectionsMax returns how many clients may connect. It reserves files for the log, the metadata and other brokers,
// because the broker cannot work without them.
func connectionsMax(wanted, files int) int {
	const others = 4096
	return min(wanted, max(files-others-moreSegmentFiles(files), files/2))
}

// segmentFilesMax returns how many segment files may stay open.
func segmentFilesMax(files int) int { return min(1024, files/8) + moreSegmentFiles(files) }

// moreSegmentFiles returns what segments get of a high limit of open files: an eighth of what exceeds 65,536. With many
// partitions each write would otherwise open its file again.
func moreSegmentFiles(files int) int { return min(max(files-1<<16, 0)/8, 63<<10) }

func (b *Broker) engineOptions(s config.Sizes) (engine.Options, error) {
	io := b.opts.IO
	if io == "" {
		io = b.conf.IO()
	}
	mode, err := disk.ParseMode(io)
	if err != nil {
		return engine.Options{}, err
	}
	o := engine.Options{
		Dir: b.opts.DataDir, FS: disk.OS(), IO: mode, Shards: s.Shards,
		WALBytes: s.WALBytes, WALFileBytes: s.WALFileBytes, RingBytes: s.RingBytes, CommitBytesMax: s.CommitBytesMax,
		OpenFilesMax: segmentFilesMax(openFilesMax()), Cleaner: b.conf.Cleaner, RetentionInterval: b.conf.RetentionCheckInterval(),
		Keep: b.conf.Keep(), ReadMemory: b.conf.NewReadMemory(s, b.opts.Cache.Spare), ProducerMemory: b.producerMemory.ProducerMemory,
		NodeID: b.nodeID, Now: b.now, OnFailed: b.fail, OnCommit: func(s *engine.Shard) { b.member.Flush(s) },
		OnRetention: b.expired.Add, Suspect: b.healer.Suspect, Heals: b.opts.Cluster != nil || b.opts.TierStore != nil,
		Warn: func(format string, args ...any) { b.log.Warn(fmt.Sprintf(format, args...)) },
	}
	if b.opts.Shards > 0 {
		o.Shards = b.opts.Shards
	}
	o.Cache = b.opts.Cache
	o.Cache.Bytes /= int64(o.Shards)
	if b.opts.Hooks.Engine != nil {
		b.opts.Hooks.Engine(&o)
	}
	return o, nil
}

func (b *Broker) netOptions(s config.Sizes) netpoll.Options {
	c := b.conf
	return netpoll.Options{
		Loops: s.NetworkThreads, CPUs: b.loopCPUs(s.NetworkThreads), OnThread: b.bindLoop,
		MaxFrameBytes: c.SocketRequestMaxBytes(), MaxInflight: c.MaxInflightRequests(),
		Pace:       b.pace,
		ConnMemory: c.ConnectionMemoryBytes(), TotalMemory: s.NetworkMemoryBytes, FileMemory: s.SendfileMemoryBytes,
		IdleTimeout: c.ConnectionsMaxIdle(), FrameTimeout: c.FrameTimeout(),
	}
}

// loopCPUs returns the CPUs that event loops are bound to. nil leaves the choice to the scheduler.
//
// A small machine has one loop, which also writes the log. Most of its work begins with an interrupt of the disk, so the
// loop runs on the CPU that handles those. No other CPU must wake up for it, and clients on the same machine can use the
// others. In a cluster the loop shares its work with the threads of replication, and may run anywhere.
func (b *Broker) loopCPUs(loops int) []int {
	if loops != 1 || b.opts.Cluster != nil || b.conf.LoopAnywhere() {
		return nil
	}
	if cpu, ok := disk.InterruptCPU(b.dirs.Home().WALDir()); ok {
		return []int{cpu}
	}
	return nil
}
