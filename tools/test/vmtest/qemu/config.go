package qemu

import (
	"fmt"
	"os"
	"regexp"
	"runtime"
	"strings"
)

// Bus is how a disk is attached. Its value is the guest's driver.
type Bus string

// The buses. QEMU 7.2 ignores the FUA flag of NVMe writes, so a disk whose cache can be lost needs one of the others.
// Virtio has flushes only, and SCSI has FUA too.
const (
	NVMe   Bus = "nvme"
	Virtio Bus = "virtio_blk"
	SCSI   Bus = "sd_mod"
)

// Disk is a disk of the guest.
type Disk struct {
	Serial    string // names the disk in the guest and in Unplug
	File      string
	Bus       Bus
	BlockSize int
	Flushes   bool // the guest's flushes reach File; otherwise they cost nothing
	Slot      bool // it is in a hot-plug slot of NUMA node 1
}

// Config describes a machine.
type Config struct {
	Arch           string // amd64 or arm64
	Kernel, Initrd string
	Console        string // the console's output is appended to this file
	NUMA           bool   // two nodes with two CPUs each, in place of two CPUs; amd64 only
	KVM            bool
	Disks          []Disk
}

// Program returns the emulator of an architecture.
func Program(arch string) string {
	return map[string]string{"amd64": "qemu-system-x86_64", "arm64": "qemu-system-aarch64"}[arch]
}

// HasKVM reports whether this machine can run guests of arch on its own processor. Some virtual machines have a /dev/kvm
// although their processor has no virtualization.
func HasKVM(arch string) bool {
	kvm, err := os.OpenFile("/dev/kvm", os.O_RDWR, 0)
	if err != nil {
		return false
	}
	_ = kvm.Close()
	cpu, _ := os.ReadFile("/proc/cpuinfo")
	return arch == runtime.GOARCH && (arch != "amd64" || regexp.MustCompile(`\b(vmx|svm)\b`).Match(cpu))
}

// kernelFlags save time in the emulator, and keep a guest that gets little CPU time from taking that for a fault.
const kernelFlags = "quiet panic=-1 mitigations=off cryptomgr.notests nosoftlockup rcupdate.rcu_cpu_stall_suppress=1 " +
	"nvme_core.io_timeout=600 nvme_core.admin_timeout=600"

// args returns the emulator's arguments. Descriptor 3 is the guest's port, and 4 the monitor.
func (c Config) args() []string {
	board, cpu, platformFlags := "q35", "Westmere", "console=ttyS0 tsc=reliable no_timer_check"
	if c.Arch == "arm64" {
		board, cpu, platformFlags = "virt,gic-version=max", "neoverse-n1", "console=ttyAMA0" // older models lack pages of 16 KiB
	}
	accel := "tcg"
	if c.KVM {
		accel, cpu = "kvm", "host"
	}
	args := []string{
		"-nodefaults", "-no-user-config", "-nic", "none", "-display", "none", "-no-reboot",
		"-machine", board, "-accel", accel, "-cpu", cpu, "-m", "2G",
		"-kernel", c.Kernel, "-initrd", c.Initrd, "-append", platformFlags + " " + kernelFlags,
		"-chardev", "file,id=console,append=on,path=" + escape(c.Console), "-serial", "chardev:console",
		"-chardev", "socket,id=port,fd=3", "-device", "virtio-serial-pci,bus=pcie.0", "-device", "virtserialport,chardev=port",
		"-chardev", "socket,id=monitor,fd=4", "-mon", "chardev=monitor,mode=control",
	}
	args = append(args, c.processors()...)
	for i, d := range c.Disks {
		args = append(args, d.args(i)...)
	}
	return args
}

func (c Config) processors() []string {
	if !c.NUMA {
		return []string{"-smp", "2"}
	}
	return []string{
		"-smp", "4,sockets=2,cores=2",
		"-object", "memory-backend-ram,id=memory0,size=1G", "-numa", "node,nodeid=0,cpus=0-1,memdev=memory0",
		"-object", "memory-backend-ram,id=memory1,size=1G", "-numa", "node,nodeid=1,cpus=2-3,memdev=memory1",
		"-device", "pxb-pcie,id=node1,bus_nr=128,numa_node=1,bus=pcie.0",
		"-global", "ICH9-LPC.acpi-pci-hotplug-with-bridge-support=off", // ACPI cannot unplug behind that bridge, but PCIe can
	}
}

func (d Disk) args(number int) []string {
	cache := "unsafe"
	if d.Flushes {
		cache = "writeback"
	}
	args := []string{"-drive", fmt.Sprintf("if=none,id=drive%d,format=raw,cache=%s,werror=report,file=%s", number, cache, escape(d.File))}
	bus := "pcie.0"
	if d.Slot {
		bus = fmt.Sprint("slot", number)
		args = append(args, "-device", fmt.Sprintf("pcie-root-port,id=%s,bus=node1,chassis=%d", bus, number+1))
	}
	device := "nvme"
	switch d.Bus {
	case Virtio:
		device = "virtio-blk-pci,discard=off,write-zeroes=off"
	case SCSI:
		args = append(args, "-device", fmt.Sprintf("virtio-scsi-pci,id=scsi%d,bus=%s", number, bus))
		device, bus = "scsi-hd", fmt.Sprintf("scsi%d.0", number)
	}
	return append(args, "-device", fmt.Sprintf("%s,bus=%s,drive=drive%d,id=%[4]s,serial=%[4]s,logical_block_size=%[5]d,physical_block_size=%[5]d",
		device, bus, number, d.Serial, d.BlockSize))
}

// escape makes a path the value of one option.
func escape(path string) string { return strings.ReplaceAll(path, ",", ",,") }
