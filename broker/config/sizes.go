package config

import (
	"cmp"
	"fmt"
	"math"

	"millrace/engine"
)

// Machine has the resources that default sizes depend on.
type Machine struct {
	Cores       int
	MemoryBytes int64
	DiskBytes   int64 // size of the data directory's file system, including used space
	LogBytes    int64 // size of the write-ahead log's file system, if it is another one; otherwise 0
}

// Sizes has the sizes for the engine and netpoll. Those of the log are for each shard.
type Sizes struct {
	NetworkThreads     int
	Shards             int
	WALBytes           int64
	WALFileBytes       int64
	RingBytes          int64
	CommitBytesMax     int
	NetworkMemoryBytes int64
	// SendfileMemoryBytes is the page cache that the sockets of consumers may hold.
	SendfileMemoryBytes int64
	// ReadBufferBytes is the memory for reads of kept WAL files, before it grows.
	ReadBufferBytes int64
	// ProducerMemoryBytes is the heap for the state of idempotent and transactional producers.
	ProducerMemoryBytes int64
	// DriversApart: each shard has a thread of its own instead of an event loop, which would also serve connections.
	DriversApart bool
}

// The lowest default sizes of the ring and the write-ahead log.
const (
	ringBytesMin = 64 << 20
	walBytesMin  = 64 << 20
)

// A machine is large from largeCores on. Its ring and write-ahead log may have largeShardBytes for each shard, which is
// about a second of what a shard can write.
const (
	largeCores      = 8
	largeShardBytes = 1 << 30
)

// producerBytesMin is the lowest default of the memory for producers.
const producerBytesMin = 16 << 20

// ProducerMemoryBytes returns the current limit for the state of idempotent and transactional producers.
func (b *Broker) ProducerMemoryBytes(m Machine) int64 {
	return cmp.Or(b.long("millrace.producer.memory.bytes"), max(m.MemoryBytes/6, producerBytesMin))
}

// loopMemoryBytes is the default network memory for each event loop.
const loopMemoryBytes = 64 << 20

// Sizes returns the configured sizes. For others it uses the rules in the settings' documentation.
func (b *Broker) Sizes(m Machine) Sizes {
	s := Sizes{
		NetworkThreads: int(b.long("num.network.threads")), Shards: int(b.long("millrace.shards")),
		WALFileBytes: b.long("millrace.wal.file.bytes"), CommitBytesMax: b.CommitBytesMax(),
		NetworkMemoryBytes:  b.long("queued.max.request.bytes"),
		SendfileMemoryBytes: m.MemoryBytes / 4,
		ReadBufferBytes:     min(b.long("millrace.read.buffer.bytes"), cmp.Or(m.MemoryBytes/16, math.MaxInt64)),
		ProducerMemoryBytes: b.ProducerMemoryBytes(m),
	}
	large := m.Cores >= largeCores
	shards := s.Shards
	if shards == 0 {
		shards = max(min(m.Cores/4, 16), 1)
	}
	wal, ring := b.WALBytes(), b.RingBytes()
	if wal == 0 {
		room := m.DiskBytes / 16
		if m.LogBytes > 0 {
			room = m.LogBytes / 2
		}
		each := int64(256 << 20)
		if large {
			each = largeShardBytes
		}
		wal = max(min(max(1<<30, int64(shards)*each), room), walBytesMin)
	}
	if ring == 0 {
		ring = min(max(m.MemoryBytes/96, ringBytesMin), 8<<30)
		if large {
			ring = max(ring, min(m.MemoryBytes/16, int64(shards)*largeShardBytes))
		}
	}
	commits := int64(4 * s.CommitBytesMax) // smallest size of a ring and of a file of the log
	if s.Shards == 0 {
		// A machine with many cores may have a small disk. Each shard needs three files.
		room := min(wal/(3*max(commits, s.WALFileBytes)), ring/commits)
		s.Shards = max(min(shards, int(room)), 1)
	}
	if s.NetworkThreads == 0 {
		s.NetworkThreads = max(m.Cores/2, 1)
		if large {
			s.NetworkThreads = min(max(m.Cores-s.Shards, m.Cores/2), 64)
		}
	}
	s.DriversApart = large || s.NetworkThreads >= largeCores
	s.WALBytes, s.RingBytes = wal/int64(s.Shards), ring/int64(s.Shards)
	if s.WALFileBytes == 0 {
		// Some files are always being emptied, and appends use the others. So appends wait less with many small files.
		s.WALFileBytes = max(min(64<<20, s.WALBytes/16), commits)
	}
	const block = 4096
	s.WALFileBytes -= s.WALFileBytes % block
	if s.NetworkMemoryBytes <= 0 {
		s.NetworkMemoryBytes = b.long("millrace.network.memory.bytes")
	}
	if s.NetworkMemoryBytes == 0 {
		// Clients can make the broker use all of it, so it stays a small part of the memory.
		frame := int64(b.SocketRequestMaxBytes())
		s.NetworkMemoryBytes = max(frame+frame/8, loopMemoryBytes, min(int64(s.NetworkThreads)*loopMemoryBytes, m.MemoryBytes/32))
	}
	return s
}

// Check returns an error if a size is too small for a shard, or larger than the machine allows.
func (s Sizes) Check(m Machine) error {
	disk, whose := m.DiskBytes, "data directory"
	if m.LogBytes > 0 {
		disk, whose = m.LogBytes, "write-ahead log"
	}
	free := engine.DiskReserve(disk) * 5 / 4 // free space above which a full disk accepts records again
	if shards := int64(s.Shards); s.WALBytes > max(disk-free, walBytesMin)/shards {
		return fmt.Errorf("millrace.wal.bytes (--wal-bytes) is too large: %d, and the disk of the %s has %d bytes, of which %d must stay free; 0 takes a fitting part of it",
			shards*s.WALBytes, whose, disk, free)
	}
	return s.CheckSettings(m)
}

// CheckSettings is the part of Check that does not depend on the disk, which may not be mounted yet.
func (s Sizes) CheckSettings(m Machine) error {
	least := 4 * int64(s.CommitBytesMax)
	switch shards := int64(s.Shards); {
	case s.RingBytes > max(m.MemoryBytes, ringBytesMin)/shards:
		return fmt.Errorf("millrace.tail.ring.bytes (--ring-bytes) is too large: %d, and this machine (or its control group) has %d bytes of memory; 0 takes a fitting part of it",
			shards*s.RingBytes, m.MemoryBytes)
	case s.RingBytes < least:
		return fmt.Errorf("millrace.tail.ring.bytes (--ring-bytes) is too small: it must be %d at least for %d shard(s)", shards*least, shards)
	case s.WALFileBytes < least:
		return fmt.Errorf("millrace.wal.file.bytes is too small: it must be %d at least, four times millrace.commit.max.bytes", least)
	case s.WALBytes < 3*s.WALFileBytes:
		return fmt.Errorf("millrace.wal.bytes (--wal-bytes) is too small: it must be %d at least for %d shard(s), three files each", 3*shards*s.WALFileBytes, shards)
	}
	return nil
}
