package main

import (
	"fmt"
	"strings"

	"millrace/tools/test/vmtest/qemu"
)

// binary is the broker in the guest, where no package has installed it.
const binary = guestFiles + "/millrace"

// smallBroker are settings with which a few megabytes fill, recycle and keep WAL files, and are compacted at once.
const smallBroker = `millrace.commit.max.bytes=524288
millrace.wal.file.bytes=2097152
millrace.wal.keep.bytes.per.second=1024
log.cleaner.backoff.ms=500
log.cleaner.dedupe.buffer.size=4194304`

// brokerFlags writes smallBroker to a file, and returns the flags of a broker that uses it.
func brokerFlags(g *guest, dataDirs ...string) []string {
	g.sh("echo '%s' >/tmp/small.properties", smallBroker)
	return []string{"--config", "/tmp/small.properties", "--wal-bytes", fmt.Sprint(len(dataDirs) * 8 << 20), "--data-dir", strings.Join(dataDirs, ",")}
}

func startBroker(g *guest, flags []string) {
	g.do("StartBroker", append([]string{binary, "standalone"}, flags...))
}

// stopAndCheck stops the broker, and has its data directories checked.
func stopAndCheck(g *guest, dataDirs ...string) {
	g.do("StopBroker", nothing)
	g.sh("%s log check --data-dir %s", binary, strings.Join(dataDirs, ","))
}

// exercise takes a new broker through small and large batches, kept files, a kill under load, compaction and a clean
// stop. walDir is empty, or on another disk, where the broker keeps no files.
func exercise(g *guest, dataDir, walDir string) string {
	flags, keeps := brokerFlags(g, dataDir), walDir == ""
	if !keeps {
		flags = append(flags, "--wal-dir", walDir)
	}
	if report := g.sh("%s doctor --measure 0 %s", binary, strings.Join(flags, " ")); strings.Contains(report, "does not show the block device") {
		g.fail("doctor does not find the disk:\n%s", report)
	}
	startBroker(g, flags)
	w := newWorkload(g, mixedTopics("disk", 2)...)
	w.start()
	w.advance(40)
	if keeps {
		w.advanceUntilKept()
	}
	if g.metrics().sum("shard_commits_total", `io="`+g.kernel.io) == 0 {
		g.fail("the WAL is not written with %s", g.kernel.io)
	}
	g.do("KillBroker", nothing)
	w.stop()

	g.sh("echo 1 >/proc/sys/vm/drop_caches") // so that the records come from the disk
	startBroker(g, flags)
	w.verify()
	w.start()
	w.advance(5)
	w.stop()
	compacted := w.awaitCompaction()
	read := w.verify()
	kept := g.metrics().keptBytes()
	if keeps != (kept > 0) {
		g.fail("segments point to %.0f bytes of kept files after the restart", kept)
	}
	stopAndCheck(g, dataDir)
	return fmt.Sprintf("%s, %.0f MiB in kept files, %d records compacted", read, kept/(1<<20), compacted)
}

// onDisk exercises a broker on one NVMe disk.
func onDisk(fileSystem string, blockSize int) scenario {
	d := nvme(fileSystem, blockSize)
	return scenario{name: d.serial, disks: []disk{d}, run: func(g *guest) string { return exercise(g, g.mount(d)+"/millrace", "") }}
}

// walOnAnotherDisk exercises a broker whose two disks differ in file system and block size.
func walOnAnotherDisk() scenario {
	data, wal := nvme("ext4", 512), nvme("xfs", 4096)
	return scenario{name: "wal-dir", disks: []disk{data, wal}, run: func(g *guest) string {
		dataDir, walDir := g.mount(data)+"/millrace", g.mount(wal)+"/wal"
		seen := exercise(g, dataDir, walDir)
		if g.sh("find %s -type f -size +1024k", walDir) == "" {
			g.fail("%s has no WAL file", walDir)
		}
		return seen
	}}
}

// onLVM exercises a broker on XFS on a logical volume that is striped over two disks.
func onLVM() scenario {
	a, b := disk{serial: "lvm-a", bus: qemu.NVMe, blockSize: 4096}, disk{serial: "lvm-b", bus: qemu.NVMe, blockSize: 4096}
	return scenario{name: "lvm", disks: []disk{a, b}, run: func(g *guest) string {
		g.sh(`vgcreate data %s %s
lvcreate --stripes 2 --size 4G --name striped data
mkfs.xfs -q /dev/data/striped
mount --mkdir /dev/data/striped /mnt/lvm`, g.device(a), g.device(b))
		return exercise(g, "/mnt/lvm/millrace", "")
	}}
}

// onRAID exercises a broker on ext4 on an md mirror of two disks with different block sizes.
func onRAID() scenario {
	a, b := disk{serial: "md-a", bus: qemu.NVMe, blockSize: 512}, disk{serial: "md-b", bus: qemu.NVMe, blockSize: 4096}
	return scenario{name: "md-raid", disks: []disk{a, b}, run: func(g *guest) string {
		g.sh(`mdadm --create /dev/md0 --run --assume-clean --level=1 --raid-devices=2 %s %s
mkfs.ext4 -q -E lazy_journal_init /dev/md0
mount --mkdir -o noinit_itable /dev/md0 /mnt/md`, g.device(a), g.device(b))
		return exercise(g, "/mnt/md/millrace", "")
	}}
}
