package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"millrace/broker/config"
	"millrace/broker/request/audit"
	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/server/internal/scratch"
)

// temporaryUsage is the help of --temporary. The flag has no variable: one that a service inherits would discard its records.
const temporaryUsage = "start a throwaway broker for tests: it prints its free ports, and deletes its data when it stops or its output's pipe is closed"

// temporaryCores limits the threads and shards of a temporary broker, since many may run on one machine.
const temporaryCores = 2

// temporarySettings are the defaults of a temporary broker. The file and the flags override them. Read-only.
var temporarySettings = map[string]string{
	"millrace.admin.address": "127.0.0.1:0",
	"millrace.log.level":     "warn",

	"millrace.commit.max.bytes":            "1048576",
	"millrace.wal.bytes":                   "16777216",
	"offsets.topic.num.partitions":         "1",
	"transaction.state.log.num.partitions": "1",

	"group.initial.rebalance.delay.ms":         "0",
	"group.streams.initial.rebalance.delay.ms": "0",
	"group.consumer.assignment.interval.ms":    "0",
	"group.streams.assignment.interval.ms":     "0",
	// Members of these three kinds of group learn of a new assignment with their next heartbeat.
	"group.consumer.heartbeat.interval.ms":     "200",
	"group.consumer.min.heartbeat.interval.ms": "200",
	"group.share.heartbeat.interval.ms":        "200",
	"group.share.min.heartbeat.interval.ms":    "200",
	"group.streams.heartbeat.interval.ms":      "200",
	"group.streams.min.heartbeat.interval.ms":  "200",
}

// runTemporary runs a broker in a new directory, and removes the directory when the broker has stopped.
func (s *Commands) runTemporary(cmd *cobra.Command) (err error) {
	o, parent := s.options, os.TempDir()
	if o.fromImage("data-dir") { // the image has no /tmp
		parent = o.dataDirs.Last()
	}
	ignored, err := o.dropDirFlags()
	if err != nil {
		return err
	}
	dir, err := scratch.New(parent)
	if err != nil {
		return fmt.Errorf("--temporary: %w; the variable TMPDIR names another place for the data", err)
	}
	defer func() { err = errors.Join(err, dir.Remove()) }()
	o.temporaryDir = filepath.Join(dir.Path, "data")
	p, err := o.plan()
	if err != nil {
		return err
	}
	if p.config.AuditFile() == audit.Stdout {
		return cli.Usagef("--temporary prints its addresses to stdout: write the audit trail to a file")
	}
	p.warnings = append(p.warnings, ignored...)
	p.adminRecords = p.adminRecords || !o.said("admin-records") && !p.secured
	p.announce = func(kafka, admin net.Addr) { p.printAddresses(cmd.OutOrStdout(), kafka, admin) }

	signal.Ignore(syscall.SIGPIPE) // a log line for a test that has died must not end the process before it has cleaned up
	ctx, stop := context.WithCancel(cmd.Context())
	defer stop()
	go func() {
		if awaitClosedPipe(syscall.Stdout) {
			stop()
		}
	}()
	cmd.SetContext(ctx)
	return s.run(cmd, p)
}

// dropDirFlags refuses the flags that name directories, and clears and reports their variables. A temporary broker never
// opens a directory that it has not created.
func (o *serverOptions) dropDirFlags() (warnings []string, err error) {
	for _, name := range []string{"data-dir", "wal-dir"} {
		switch f := o.set.Lookup(name); {
		case !f.Changed:
		case f.Annotations[cli.AnnotationFromVariable] == nil:
			return nil, cli.Usagef("--temporary makes and deletes a directory of its own: remove --%s; the variable TMPDIR says where", name)
		case o.fromImage(name):
			f.Changed = false
		default:
			f.Changed = false
			warnings = append(warnings, "environment variable "+cli.EnvironmentName(name)+" is not used with --temporary")
		}
	}
	return warnings, nil
}

// makeTemporary lays the file's values over the defaults of a temporary broker, and replaces their directories. The flags come later.
func (o *serverOptions) makeTemporary(p *plan, values map[string]string) error {
	for _, name := range []string{"log.dir", "log.dirs", "millrace.wal.dir"} {
		if values[name] != "" {
			p.warnings = append(p.warnings, name+" is not used with --temporary")
		}
		delete(values, name)
	}
	p.temporary, values["log.dirs"] = true, o.temporaryDir
	for name, value := range temporarySettings {
		values[name] = cmp.Or(values[name], value)
	}
	if values["listeners"] == "" && !o.said("kafka-port") {
		if err := o.set.Set("kafka-port", "0"); err != nil {
			return err
		}
	}
	o.dropAdvertisedPorts(p, values)
	return nil
}

// dropAdvertisedPorts keeps a temporary broker on a free port from advertising a fixed one. That port is another broker's, to which
// the tests would write. With a fixed port of its own the address may be a forwarded one, so it only gets a warning.
func (o *serverOptions) dropAdvertisedPorts(p *plan, values map[string]string) {
	final := maps.Clone(values)
	if o.secure && secureListeners(final) != nil {
		return // planOver reports this error and the next one, with the line of the file
	}
	listeners, advertised, err := config.ParseListeners(final)
	if err != nil {
		return
	}
	if o.said("kafka-port") {
		for i := range listeners {
			listeners[i].Port = o.kafkaPort
		}
	}
	const ignored = " is not used with --temporary unless the listener has a fixed port too"
	if o.advertisedPort != 0 && listeners[0].Port == 0 {
		o.advertisedPort = 0
		p.warnings = append(p.warnings, "--advertised-port"+ignored)
	}
	if values["advertised.listeners"] == "" {
		return
	}
	for _, told := range advertised {
		if told.Port != 0 && slices.ContainsFunc(listeners, func(l config.Listener) bool { return l.Name == told.Name && l.Port == 0 }) {
			delete(values, "advertised.listeners")
			p.warnings = append(p.warnings, "advertised.listeners"+ignored)
			return
		}
	}
	if told := advertised[0]; told.Port != 0 && (told.Port != listeners[0].Port || !isLoopback(told.Host)) {
		p.warnings = append(p.warnings, "BOOTSTRAP_SERVERS follows advertised.listeners: make sure that it leads to this temporary broker, and not to another")
	}
}

// printAddresses tells a script where the broker serves. The lines keep their order, and are written at once. admin may be nil.
func (p *plan) printAddresses(w io.Writer, kafka, admin net.Addr) {
	told := config.Listener{Host: p.advertised[0].Host, Port: cmp.Or(p.advertised[0].Port, kafka.(*net.TCPAddr).Port)}
	url := ""
	if admin != nil {
		url = "http://" + admin.String()
	}
	fmt.Fprintf(w, "BOOTSTRAP_SERVERS=%s\nADMIN_URL=%s\nDATA_DIR=%s\n", told.Address(), url, p.config.DataDir())
}

// awaitClosedPipe blocks until the last reader of a pipe or socket has closed it or died. For a file it blocks for ever, and it
// returns false if it cannot wait.
func awaitClosedPipe(fd int) bool {
	watched := []unix.PollFd{{Fd: int32(fd)}} // poll always reports POLLERR and POLLHUP
	for {
		if _, err := unix.Poll(watched, -1); !errors.Is(err, unix.EINTR) {
			return err == nil && watched[0].Revents&(unix.POLLERR|unix.POLLHUP) != 0
		}
	}
}
