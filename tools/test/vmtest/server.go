package main

import (
	"strings"

	"millrace/tools/test/vmtest/qemu"
)

// serverDisks are the disks A and B of the manual. Both are on NUMA node 1.
var serverDisks = []disk{
	{serial: "disk-a", bus: qemu.NVMe, blockSize: 4096, slot: true},
	{serial: "disk-b", bus: qemu.NVMe, blockSize: 512, slot: true},
}

// The manual's commands choose these paths.
const (
	homeDir      = "/mnt/a/millrace"
	secondDir    = "/mnt/b/millrace"
	serverConfig = "/etc/millrace/server.properties"
)

// setUp runs the manual's commands, unless an earlier scenario has. They leave the service running.
func setUp(g *guest) {
	if g.isSetUp {
		return
	}
	commands, err := setupCommands(manualPage)
	g.must(err)
	g.sh("cd %s; A=%s B=%s\n%s", guestFiles, g.device(serverDisks[0]), g.device(serverDisks[1]), commands)
	g.isSetUp = true
}

// restartWith restarts the service with further settings, and returns a function that restarts it without them.
func restartWith(g *guest, settings string) (undo func()) {
	g.sh("cp -p %[1]s /tmp/before; echo '%[2]s' >>%[1]s; systemctl restart millrace", serverConfig, settings)
	return func() { g.sh("cp -p /tmp/before %s; systemctl restart millrace", serverConfig) }
}

// dataReachesTheDisks checks that the service writes to the directories of log.dirs and no other, with io_uring.
func dataReachesTheDisks(g *guest) string {
	setUp(g)
	w := newWorkload(g, mixedTopics("setup", 2)...)
	w.start()
	w.advance(10)
	w.stop()
	if g.metrics().sum("shard_commits_total", `io="uring`) == 0 {
		g.fail("the service does not use io_uring")
	}
	g.sh("systemctl restart millrace") // a stop writes the segments
	for i, dir := range []string{homeDir, secondDir} {
		if on, want := g.sh("findmnt -no SOURCE -T %s", dir), g.device(serverDisks[i]); on != want {
			g.fail("%s is on %s, want %s", dir, on, want)
		}
		if g.sh("find %s -path '*/setup-large-*' -name '*.log' -size +90k", dir) == "" {
			g.fail("%s has no segment with the large records", dir)
		}
	}
	if stray := g.sh("find /var/lib/millrace -type f"); stray != "" {
		g.fail("the service has written to the system disk:\n%s", stray)
	}
	return w.verify() + " from both disks"
}

// doctorChecksAsTheService checks that doctor, run by root, fails for a directory that only root can write.
func doctorChecksAsTheService(g *guest) string {
	setUp(g)
	const doctor = "millrace doctor --measure 0 --config " + serverConfig
	if report := g.sh("systemctl stop millrace; %s", doctor); !strings.Contains(report, "millrace may write to its directories, and waits for their disks") {
		g.fail("doctor has not checked the unit:\n%s", report)
	}
	g.sh("chown root:root %s", secondDir)
	report := g.sh("%s || echo exit code $?", doctor)
	named := false
	for line := range strings.Lines(report) {
		named = named || strings.HasPrefix(line, "BAD") && strings.Contains(line, secondDir)
	}
	if !named || !strings.HasSuffix(report, "exit code 1") {
		g.fail("doctor does not fail for %s, which belongs to root:\n%s", secondDir, report)
	}
	g.sh("chown millrace:millrace %s; systemctl start millrace", secondDir)
	return "doctor fails for a directory that the service's user cannot write"
}

// journal returns the messages of the running broker that have a priority or a more urgent one.
func journal(g *guest, priority string) string {
	return g.sh("journalctl --sync; journalctl -q -o cat -p %s _PID=$(systemctl show --value -p MainPID millrace)", priority)
}

// warningsReachTheJournal checks that the journal knows the level of the broker's messages.
func warningsReachTheJournal(g *guest) string {
	setUp(g)
	const warning, information = "message.max.bytes has no effect", "log recovered"
	undo := restartWith(g, "message.max.bytes=2000000\nsocket.request.max.bytes=1500000")
	all, warnings, errs := journal(g, "info"), journal(g, "warning"), journal(g, "err")
	if !strings.Contains(all, information) || strings.Contains(warnings, information) || !strings.Contains(warnings, warning) || errs != "" {
		g.fail("journalctl -p warning must show %q and not %q, and -p err nothing.\n-p warning:\n%s\n-p err:\n%s", warning, information, warnings, errs)
	}
	undo()
	return "journalctl -p warning shows warnings, and nothing less urgent"
}

// unplugAndReboot pulls the second disk under load. The first must go on, and after a reboot with both disks every
// acknowledged record must be there.
func unplugAndReboot(g *guest) string {
	setUp(g)
	w := newWorkload(g, mixedTopics("unplug", 2)...)
	w.start()
	w.advance(5)
	machine := g.machine
	g.within("the unplugging", func() error { return machine.Unplug(serverDisks[1].serial) })
	g.await("the broker to notice the missing disk", func() bool {
		w.poll()
		return strings.Contains(journal(g, "err"), secondDir)
	})
	w.advanceAllBut(1, 5)
	if m := g.metrics(); m.sum("log_dir_online", homeDir) != 1 || m.sum("log_dir_online", secondDir) != 0 || m.sum("replicas_offline", "") == 0 {
		g.fail("the metrics do not show that only %s is offline", secondDir)
	}
	w.stop()
	rebootWithSlowDisks(g)
	return "the other disk went on; the service waited for both mounts; " + w.verify()
}

// slowDisk delays the mount of /mnt/NAME at boot until the file /run/disk-NAME exists.
const slowDisk = `[Unit]
DefaultDependencies=no
Before=mnt-%i.mount
[Service]
Type=oneshot
ExecStart=sh -c "until [ -e /run/disk-%i ]; do sleep 0.5; done"
[Install]
WantedBy=mnt-%i.mount`

// rebootWithSlowDisks reboots, and mounts one disk after the other when the rest of the system is up. The service must
// wait for both, and then start at its first attempt.
func rebootWithSlowDisks(g *guest) {
	g.sh("echo '%s' >/etc/systemd/system/slow-disk@.service; systemctl enable --no-reload slow-disk@a slow-disk@b", slowDisk)
	g.agent.Go("Agent.Shell", "systemctl reboot", new(string), nil) // the agent may end before it answers
	machine := g.machine
	g.within("the shutdown", func() error { <-machine.Ended(); return nil })
	g.powerOff()
	g.boot()

	g.sh("systemctl start network-online.target")
	for _, name := range []string{"a", "b"} {
		if state := g.sh("systemctl show --value -p ActiveState millrace"); state != "inactive" {
			g.fail("the service is %s before /mnt/%s is mounted", state, name)
		}
		g.sh("touch /run/disk-%[1]s; systemctl start mnt-%[1]s.mount", name)
	}
	g.sh("until systemctl is-active -q millrace; do sleep 1; done")
	if restarts := g.sh("systemctl show --value -p NRestarts millrace"); restarts != "0" {
		g.fail("systemd has restarted the service %s times", restarts)
	}
	if online := g.metrics().sum("log_dir_online", ""); online != 2 {
		g.fail("%.0f data directories are online after the reboot, want 2", online)
	}
}
