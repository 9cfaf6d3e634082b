package compat

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// mirrorSettings are those of MirrorMaker 2 from one single broker to another, looking for news each second.
const mirrorSettings = `clusters = old, new
old.bootstrap.servers = %s
new.bootstrap.servers = %s
old->new.enabled = true
old->new.topics = %s
old->new.groups = %s
sync.group.offsets.enabled = true
sync.group.offsets.interval.seconds = 1
emit.checkpoints.interval.seconds = 1
refresh.groups.interval.seconds = 1
replication.factor = 1
checkpoints.topic.replication.factor = 1
heartbeats.topic.replication.factor = 1
offset-syncs.topic.replication.factor = 1
config.storage.replication.factor = 1
offset.storage.replication.factor = 1
status.storage.replication.factor = 1
plugin.discovery = service_load
`

// MirrorMaker 2 is Kafka Connect with connectors of its own: this is also the test of Connect's groups and compacted topics.
func TestMirrorMakerCopiesATopicAndItsGroup(t *testing.T) {
	t.Parallel()
	args := java(t)
	from, to := Broker(t, fastGroups...), Broker(t, fastGroups...)
	topic, group := Topic("mirrored"), Topic("group")
	const records = 1000

	source := franz(t, from, kgo.DefaultProduceTopic(topic), kgo.AllowAutoTopicCreation())
	all := make([]*kgo.Record, records)
	for i := range all {
		all[i] = kgo.StringRecord(fmt.Sprint(i))
	}
	if err := source.ProduceSync(t.Context(), all...).FirstErr(); err != nil {
		t.Fatal(err)
	}
	read := kadm.Offsets{}
	read.AddOffset(topic, 0, records, -1)
	if err := kadm.NewClient(source).CommitAllOffsets(t.Context(), group, read); err != nil {
		t.Fatal(err)
	}

	file := filepath.Join(t.TempDir(), "mirror.properties")
	if err := os.WriteFile(file, fmt.Appendf(nil, mirrorSettings, from, to, topic, group), 0o644); err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	mirror := exec.CommandContext(t.Context(), "java", append(args, "org.apache.kafka.connect.mirror.MirrorMaker", file)...)
	mirror.Stdout, mirror.Stderr = &out, &out
	if err := mirror.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- mirror.Wait() }()

	admin, copied := kadm.NewClient(franz(t, to)), "old."+topic
	deadline := time.After(javaRun)
	for done := false; !done; {
		select {
		case err := <-ended:
			t.Fatalf("MirrorMaker ended: %v\n%s", err, tail([]byte(out.String()), 8<<10))
		case <-deadline:
			_ = mirror.Process.Kill()
			<-ended
			t.Fatalf("topic or group were not copied in %v:\n%s", javaRun, tail([]byte(out.String()), 8<<10))
		case <-time.After(200 * time.Millisecond):
		}
		ends, err := admin.ListEndOffsets(t.Context(), copied)
		if err != nil {
			continue
		}
		offsets, err := admin.FetchOffsets(t.Context(), group)
		if err != nil {
			continue
		}
		end, _ := ends.Lookup(copied, 0)
		at, ok := offsets.Lookup(copied, 0)
		done = end.Offset == records && ok && at.At > 0
	}
	if err := mirror.Process.Signal(syscall.SIGTERM); err != nil {
		t.Error(err)
	}
	<-ended
}
