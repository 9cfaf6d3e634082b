package main

import (
	"fmt"
	"regexp"
	"slices"

	"millrace/tools/test/vmtest/qemu"
)

// kernel names a kernel of Debian, and says what to expect of it.
type kernel struct {
	suite, arch, flavour string
	version              string
	pageSize             int
	io                   string // how the broker writes the WAL there, as its metrics call it
}

var (
	linux510      = kernel{"bullseye", "amd64", "amd64", "5.10", 4096, "pwrite"}
	linux61       = kernel{"bookworm", "amd64", "amd64", "6.1", 4096, "uring"}
	linux612      = kernel{"trixie", "amd64", "amd64", "6.12", 4096, "uring"}
	linux61ARM    = kernel{"bookworm", "arm64", "arm64", "6.1", 4096, "uring"}
	linux612ARM16 = kernel{"trixie", "arm64", "arm64-16k", "6.12", 16384, "uring"}
)

// machine is a virtual machine. It has the disks of all its scenarios.
type machine struct {
	name      string
	kernel    kernel
	server    bool // it runs Debian with systemd, on two NUMA nodes
	scenarios []scenario
}

// scenario is one test. It must not depend on the scenarios before it, and leaves the guest running.
type scenario struct {
	name  string
	quick bool // it is part of the quick run
	disks []disk
	run   func(*guest) string // returns what it has seen, or calls guest.fail
}

// disk is an empty disk.
type disk struct {
	serial     string // unique in its machine
	bus        qemu.Bus
	blockSize  int
	fileSystem string // the host formats the disk, unless this is empty
	volatile   bool   // a power cut loses its write cache
	slot       bool   // see qemu.Disk
}

func nvme(fileSystem string, blockSize int) disk {
	return disk{serial: fmt.Sprintf("%s-%d", fileSystem, blockSize), bus: qemu.NVMe, blockSize: blockSize, fileSystem: fileSystem}
}

// plan returns all machines and scenarios. docs/hardware.md describes them.
func plan() []machine {
	return []machine{
		{name: "6.1", kernel: linux61, scenarios: []scenario{quick(onDisk("xfs", 4096)), quick(onDisk("ext4", 512)), onDisk("btrfs", 4096)}},
		{name: "6.12", kernel: linux612, scenarios: []scenario{quick(onDisk("ext4", 4096)), quick(onDisk("xfs", 512)), walOnAnotherDisk()}},
		{name: "5.10", kernel: linux510, scenarios: []scenario{onDisk("xfs", 4096), onDisk("ext4", 512)}},
		{name: "arm64", kernel: linux61ARM, scenarios: []scenario{onDisk("ext4", 4096)}},
		{name: "arm64-16k", kernel: linux612ARM16, scenarios: []scenario{onDisk("xfs", 4096)}},
		{name: "power", kernel: linux612, scenarios: []scenario{
			{name: "cuts", disks: volatileDisks, run: powerCuts},
			{name: "control", disks: volatileDisks, run: ignoredFlushes},
		}},
		// The volumes come first, because their brokers need the ports that the service takes later.
		{name: "server", kernel: linux61, server: true, scenarios: []scenario{
			onLVM(), onRAID(),
			{name: "setup", disks: serverDisks, run: dataReachesTheDisks},
			{name: "doctor", disks: serverDisks, run: doctorChecksAsTheService},
			{name: "journal", disks: serverDisks, run: warningsReachTheJournal},
			{name: "numa", disks: serverDisks, run: ringStaysOnItsNode},
			{name: "unplug-reboot", disks: serverDisks, run: unplugAndReboot},
		}},
	}
}

func quick(s scenario) scenario {
	s.quick = true
	return s
}

// selectScenarios returns the machines with only the selected scenarios. A scenario's name follows that of its machine
// and a slash.
func selectScenarios(machines []machine, names *regexp.Regexp, full bool) (selected []machine) {
	for _, m := range machines {
		m.scenarios = slices.DeleteFunc(slices.Clone(m.scenarios), func(s scenario) bool {
			return !full && !s.quick || !names.MatchString(m.name+"/"+s.name)
		})
		if len(m.scenarios) > 0 {
			selected = append(selected, m)
		}
	}
	return selected
}

// disks returns the disks of all scenarios, each once.
func (m machine) disks() (all []disk) {
	for _, s := range m.scenarios {
		for _, d := range s.disks {
			if !slices.Contains(all, d) {
				all = append(all, d)
			}
		}
	}
	return all
}
