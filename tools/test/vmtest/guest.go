package main

import (
	"context"
	"fmt"
	"net/rpc"
	"strconv"
	"strings"
	"time"

	"millrace/internal/testkit/powercut"
	"millrace/tools/test/vmtest/agent"
	"millrace/tools/test/vmtest/qemu"
)

// patience is the time limit of a boot, a call or a wait. It exceeds the agent's limits, whose errors say more.
const patience = 6 * time.Minute

// guest is a virtual machine as a scenario sees it. A method that fails ends the scenario, as Fatal ends a test.
type guest struct {
	ctx    context.Context
	kernel kernel
	config qemu.Config
	caches map[string]*powercut.Device // of the volatile disks, by serial

	machine *qemu.Machine // nil while the power is off
	agent   *rpc.Client
	isSetUp bool // the manual's commands have run
}

// failure is the value of the panic that ends a scenario.
type failure struct{ error }

// fail ends the scenario. It must be called below try.
func (g *guest) fail(format string, args ...any) { panic(failure{fmt.Errorf(format, args...)}) }

func (g *guest) must(err error) {
	if err != nil {
		panic(failure{err})
	}
}

// try runs a scenario, and returns its result or its failure.
func (g *guest) try(step func(*guest) string) (seen string, err error) {
	defer func() {
		switch p := recover().(type) {
		case nil:
		case failure:
			err = p.error
		default:
			panic(p)
		}
	}()
	return step(g), nil
}

// within waits for a function that blocks until the guest answers or is switched off.
func (g *guest) within(what string, f func() error) {
	done := make(chan error, 1)
	go func() { done <- f() }()
	select {
	case err := <-done:
		g.must(err)
	case <-g.ctx.Done():
		g.must(g.ctx.Err())
	case <-time.After(patience):
		g.fail("%s: no answer after %v", what, patience)
	}
}

// await polls until a condition holds.
func (g *guest) await(what string, holds func() bool) {
	for deadline := time.Now().Add(patience); !holds(); time.Sleep(200 * time.Millisecond) {
		if time.Now().After(deadline) {
			g.fail("waited %v for %s", patience, what)
		}
	}
}

// boot turns the power on, and waits for the agent.
func (g *guest) boot() {
	for _, cache := range g.caches {
		g.must(cache.Start())
	}
	machine, err := qemu.Start(g.config)
	g.must(err)
	g.machine = machine
	g.within("the boot", func() error {
		if _, err := machine.Port.Read(make([]byte, 1)); err != nil {
			return fmt.Errorf("the machine has ended during its boot: %w", err)
		}
		return nil
	})
	g.agent = rpc.NewClient(machine.Port)
}

// firstBoot boots, checks that the kernel is the one of the plan, and describes it.
func (g *guest) firstBoot() string {
	g.boot()
	release, pageSize := g.sh("uname -rm"), ask[int](g, "PageSize", nothing)
	if !strings.HasPrefix(release, g.kernel.version+".") || pageSize != g.kernel.pageSize {
		g.fail("Linux %s has pages of %d bytes, want Linux %s and %d", release, pageSize, g.kernel.version, g.kernel.pageSize)
	}
	how := "emulated"
	if g.config.KVM {
		how = "KVM"
	}
	return fmt.Sprintf("booted Linux %s, pages of %d KiB, %s", release, pageSize>>10, how)
}

// powerOff ends the machine at once.
func (g *guest) powerOff() {
	if g.machine != nil {
		g.machine.Kill()
		g.machine = nil
	}
	for serial, cache := range g.caches {
		if err := cache.Stop(); err != nil {
			fmt.Printf("the disk %s: %v\n", serial, err)
		}
	}
}

// nothing is the argument of calls that need none.
const nothing agent.None = false

// ask calls a method of agent.Agent, and returns its result.
func ask[Result any](g *guest, method string, argument any) (result Result) {
	client := g.agent
	g.within(fmt.Sprint(method, " ", argument), func() error { return client.Call("Agent."+method, argument, &result) })
	return result
}

// do calls a method of agent.Agent that has no result.
func (g *guest) do(method string, argument any) { ask[agent.None](g, method, argument) }

// sh runs a script in the guest, and returns its output. Every command must succeed.
func (g *guest) sh(format string, args ...any) string {
	return ask[string](g, "Shell", fmt.Sprintf(format, args...))
}

// device waits until the guest's kernel has found a disk, checks its block size, and returns its path.
func (g *guest) device(d disk) string {
	// NVMe, virtio and SCSI each show the serial number in another file.
	found := strings.Fields(g.sh(`cd /sys/block
until name=$(grep -lsaE '(^|[^a-z0-9-])%s *$' */device/serial */serial */device/vpd_pg80 | cut -d/ -f1); [ -b "/dev/$name" ]; do sleep 0.2; done
echo /dev/$name; cat $name/queue/logical_block_size`, d.serial))
	if len(found) != 2 || found[1] != strconv.Itoa(d.blockSize) {
		g.fail("the disk %s is %v, want blocks of %d bytes", d.serial, found, d.blockSize)
	}
	return found[0]
}

// mount mounts a disk that the host has formatted, and returns the mount point.
func (g *guest) mount(d disk) string {
	g.sh("mkdir -p /mnt/%[1]s; mount -t %[2]s %[3]s /mnt/%[1]s", d.serial, d.fileSystem, g.device(d))
	return "/mnt/" + d.serial
}

// metrics is a scrape of the broker's metrics.
type metrics string

func (g *guest) metrics() metrics { return metrics(ask[string](g, "Metrics", nothing)) }

// sum adds up the series of a metric whose labels contain some text.
func (m metrics) sum(name, labels string) (sum float64) {
	for line := range strings.Lines(string(m)) {
		rest, ok := strings.CutPrefix(line, "millrace_"+name)
		if ok && strings.IndexAny(rest, "{ ") == 0 && strings.Contains(rest, labels) {
			value, _ := strconv.ParseFloat(strings.TrimSpace(rest[strings.LastIndexByte(rest, ' '):]), 64)
			sum += value
		}
	}
	return sum
}

// keptBytes returns the bytes of kept WAL files into which segments point.
func (m metrics) keptBytes() float64 {
	return m.sum("shard_kept_bytes", "") - m.sum("shard_kept_dead_bytes", "")
}
