package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"millrace/broker/tier"
	"millrace/tools/millrace/bench"
	"millrace/tools/process"
)

const walBytes = 256 << 20

const settings = `millrace.tier.upload.ms=2000
millrace.tier.cache.bytes=4294967296
remote.log.manager.task.interval.ms=200
log.retention.check.interval.ms=200
`

// tiered has the flags of topic create for a topic whose records leave the broker as soon as they are uploaded.
const tiered = "--config remote.storage.enable=true --config local.retention.ms=1"

// broker is a broker with a new data directory.
type broker struct {
	*process.Process
	dir, kafka string
}

// startBroker starts a broker, which the caller must remove. With a prefix the broker has that part of the store. mode is the
// command with its own flags, if that is not standalone.
func (m *measurement) startBroker(ctx context.Context, binary, prefix string, mode ...string) (*broker, error) {
	free, err := process.FreeAddresses(2)
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp(m.dir, "millrace-tier-")
	if err != nil {
		return nil, err
	}
	if len(mode) == 0 {
		mode = []string{"standalone"}
	}
	_, port, _ := net.SplitHostPort(free[0])
	command := slices.Concat([]string{binary}, mode, []string{
		"--data-dir", filepath.Join(dir, "data"), "--kafka-port", port, "--admin-addr", free[1], "--wal-bytes", strconv.Itoa(walBytes),
	})
	if prefix != "" {
		file := filepath.Join(dir, "settings")
		err = os.WriteFile(file, []byte(settings), 0o600)
		command = append(command, "--config", file, "--tier", "s3://bucket/"+prefix+"?endpoint="+m.endpoint)
	}
	b := &broker{&process.Process{Command: command, LogFile: filepath.Join(dir, "log"), Admin: free[1]}, dir, free[0]}
	if err == nil {
		err = b.Start(ctx)
	}
	if err != nil {
		b.remove()
		return nil, err
	}
	return b, nil
}

// remove ends the broker, and deletes its directory.
func (b *broker) remove() {
	_ = b.Kill()
	_ = os.RemoveAll(b.dir)
}

// command runs a command of millrace against the broker, and decodes its JSON output if into is not nil.
func (m *measurement) command(ctx context.Context, b *broker, line string, into any) error {
	address := " -b " + b.kafka
	if strings.HasPrefix(line, "tier ") {
		address = " --admin-addr " + b.Admin
	}
	cmd := exec.CommandContext(ctx, m.binary, strings.Fields(line+address)...)
	var errs strings.Builder
	cmd.Stderr = &errs
	out, err := cmd.Output()
	if err != nil {
		return fmt.Errorf("millrace %s: %w: %s", line, err, &errs)
	}
	if into == nil {
		return nil
	}
	return json.Unmarshal(out, into)
}

func (m *measurement) bench(ctx context.Context, b *broker, flags string) (r bench.Report, err error) {
	err = m.command(ctx, b, "bench --progress 0 --json - "+flags, &r)
	return r, err
}

// awaitOnlyStored waits until the broker has uploaded all records and deleted its own copies.
func (m *measurement) awaitOnlyStored(ctx context.Context, b *broker) error {
	for deadline := time.Now().Add(2 * time.Minute); ; time.Sleep(200 * time.Millisecond) {
		var s tier.Status
		if err := m.command(ctx, b, "tier status --json", &s); err != nil {
			return err
		}
		if !slices.ContainsFunc(s.Partitions, func(p tier.PartitionStatus) bool { return p.HighWatermark <= 0 || p.LocalStart < p.HighWatermark }) {
			return nil
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("the records do not leave the broker: %+v", s)
		}
	}
}
