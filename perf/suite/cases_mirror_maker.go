package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"millrace/internal/testkit/process"
)

// makerProperties has a task for each partition and large batches. Its arguments are the addresses of the source and of the target.
const makerProperties = `clusters=old,new
old.bootstrap.servers=%s
new.bootstrap.servers=%s
old->new.enabled=true
old->new.topics=made
tasks.max=4
emit.heartbeats.enabled=false
emit.checkpoints.enabled=false
plugin.discovery=service_load
new.session.timeout.ms=60000
new.producer.compression.type=lz4
new.producer.batch.size=262144
new.producer.linger.ms=20
old.consumer.max.poll.records=5000
replication.factor=1
offset-syncs.topic.replication.factor=1
config.storage.replication.factor=1
offset.storage.replication.factor=1
status.storage.replication.factor=1
`

// besideMaker compares a mirror with MirrorMaker 2, which is suspended except in its own turns.
func (m *mirroring) besideMaker(ctx context.Context) error {
	if jars, _ := filepath.Glob(filepath.Join(m.opts.kafka, "libs", "connect-mirror-*.jar")); len(jars) == 0 { // an error leaves no match
		return fmt.Errorf("%w: KAFKA_HOME/libs has no jars of connect-mirror", errSkipped)
	}
	file := filepath.Join(m.source.dir, "maker.properties")
	err := errors.Join(m.writeToEach(ctx, m.source, topicShape{"made", 4}), os.WriteFile(file, fmt.Appendf(nil, makerProperties, m.source.addr, m.here.addr), 0o600))
	if err != nil {
		return err
	}
	maker, err := process.Spawn(nil, nil, "java", append(m.javaArgs("-Xms1G", "-Xmx1G"), "org.apache.kafka.connect.mirror.MirrorMaker", file)...)
	if err != nil {
		return err
	}
	defer maker.Kill()
	made := int64(4)
	if err := m.awaitRecords(ctx, "old.made", made); err != nil {
		return fmt.Errorf("%w: %s", err, maker.Tail())
	}
	maker.Signal(syscall.SIGSTOP)
	for began, round := time.Now(), 0; round < m.rounds(); {
		records, err := m.produceJSON(ctx, "made")
		if err != nil {
			return err
		}
		made += records
		theirs, err := costOf(func() (int64, error) {
			maker.Signal(syscall.SIGCONT)
			defer maker.Signal(syscall.SIGSTOP)
			return records, m.awaitRecords(ctx, "old.made", made)
		}, maker, m.here.leader().Child())
		if err == nil && time.Since(began) > m.plan.makerWarmup {
			round++
			err = m.copyJSON(ctx, "lz4-"+strconv.Itoa(round), theirs)
		}
		if err != nil {
			return err
		}
	}
	return errors.Join(m.drop(ctx, m.source, "made"), m.drop(ctx, m.here, "old.made"))
}

// copyJSON measures a mirror of a new topic.
func (m *mirroring) copyJSON(ctx context.Context, topic string, maker cost) error {
	records, err := m.produceJSON(ctx, topic)
	if err != nil {
		return err
	}
	ours, err := m.copyTopic(ctx, topic, records)
	if err != nil {
		return err
	}
	m.addCosts("A mirror copies JSON in lz4 batches, counted before compression", ours, "MirrorMaker 2", maker)
	return m.drop(ctx, m.source, topic)
}

func (m *mirroring) produceJSON(ctx context.Context, topic string) (records int64, err error) {
	r, err := m.bench(ctx, m.source, fmt.Sprintf("--stream -p 4 -c 8192 --batch 256KiB --linger 20 -s 1024 --json-values --compression lz4 -t %s -w 0 -d %s", topic, m.window()))
	return r.Acked, err
}
