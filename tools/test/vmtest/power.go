package main

import (
	"fmt"
	"math/rand/v2"

	"millrace/internal/testkit/powercut"
	"millrace/tools/test/vmtest/qemu"
)

// volatileDisks lose their write caches in a power cut. One broker uses all of them, and the first is its home.
var volatileDisks = []disk{
	{serial: "xfs", bus: qemu.SCSI, blockSize: 4096, fileSystem: "xfs", volatile: true},
	{serial: "ext4", bus: qemu.Virtio, blockSize: 512, fileSystem: "ext4", volatile: true},
	{serial: "btrfs", bus: qemu.Virtio, blockSize: 4096, fileSystem: "btrfs", volatile: true},
}

// startOnVolatileDisks mounts the disks, and starts a broker with a directory of that name on each.
func startOnVolatileDisks(g *guest, name string) (dataDirs []string) {
	for _, d := range volatileDisks {
		dataDirs = append(dataDirs, g.mount(d)+"/"+name)
	}
	startBroker(g, brokerFlags(g, dataDirs...))
	return dataDirs
}

// cutPower cuts the power under load and boots again. keep is the share of the unflushed blocks that survives.
//
// The disks lose their power first, and fail every request from then on. So the producers can still report exactly what
// was acknowledged, and nothing that the guest does in that time reaches a disk.
func cutPower(g *guest, w *workload, keep float64) {
	random := rand.New(rand.NewPCG(1, 1))
	for _, d := range volatileDisks {
		g.must(g.caches[d.serial].Cut(random, keep, 0)) // a disk does not tear its own blocks
	}
	w.stop()
	g.powerOff()
	g.boot()
}

// powerCuts checks that acknowledged records survive the loss of all unflushed blocks, and of half of them.
func powerCuts(g *guest) string {
	dataDirs := startOnVolatileDisks(g, "cuts")
	w := newWorkload(g, mixedTopics("cuts", int32(len(dataDirs)))...)
	var read string
	for _, keep := range []float64{0, 0.5} {
		w.start()
		w.advance(30)
		w.advanceUntilKept()
		cutPower(g, w, keep)
		startOnVolatileDisks(g, "cuts")
		read = w.verify()
	}
	stopAndCheck(g, dataDirs...)
	g.sh("umount /mnt/*")
	return "2 cuts, " + read
}

// ignoredFlushes is the negative control of powerCuts: on disks that ignore flushes, the same cut and the same check must
// find that acknowledged records are lost.
func ignoredFlushes(g *guest) string {
	dataDirs := startOnVolatileDisks(g, "control")
	topic := mixedTopics("control", int32(len(dataDirs)))[0]
	w := newWorkload(g, topic)
	w.start()
	w.advance(5)
	for _, cache := range g.caches {
		cache.SetFaults(powercut.Faults{LieFsync: true})
	}
	w.advance(20)
	cutPower(g, w, 0)
	startOnVolatileDisks(g, "control")
	found := w.read(topic)
	// The first of the 20 batches may have been flushed before the disks began to ignore flushes.
	if least := 19 * topic.Batch * int64(topic.Partitions); found.Lost < least {
		g.fail("the cut has lost %d records, want at least %d: it does not test flushes", found.Lost, least)
	}
	g.do("StopBroker", nothing)
	g.sh("umount /mnt/*")
	return fmt.Sprintf("with flushes ignored, the cut loses %d acknowledged records, as it must", found.Lost)
}
