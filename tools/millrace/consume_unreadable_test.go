package main

import (
	"encoding/binary"
	"hash/crc32"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/batch"
	"millrace/internal/testkit/must"
	"millrace/internal/testkit/testcluster"
)

// cutBatch returns a batch of two records with a right CRC, whose compressed data lack their end.
func cutBatch() []byte {
	b := batch.NewBuilder(0, 0)
	b.SetCodec(batch.Gzip)
	for range 2 {
		b.Append(time.Now().UnixMilli(), nil, []byte("lost"), nil)
	}
	raw := b.Build()
	raw = raw[:len(raw)-12]
	binary.BigEndian.PutUint32(raw[8:], uint32(len(raw)-12))
	binary.BigEndian.PutUint32(raw[17:], crc32.Checksum(raw[21:], crc32.MakeTable(crc32.Castagnoli)))
	return raw
}

func TestConsumeNamesABatchThatItCannotRead(t *testing.T) {
	t.Parallel()
	b, _ := testcluster.StartBroker(t, t.TempDir(), testcluster.Authorized(t, "allow.everyone.if.no.acl.found", "true", "group.initial.rebalance.delay.ms", "0"))
	s := shell{t, b.Addr().String()}
	s.run("topic", "create", "a", "-p", "1", "--config", "millrace.compressed.validation=header")
	s.run("config", "set", "group:queue", "share.auto.offset.reset=earliest")
	s.run("produce", "a", "0", "1", "2")
	req := kmsg.NewPtrProduceRequest()
	req.Acks, req.TimeoutMillis = -1, 60_000
	cut := []kmsg.ProduceRequestTopicPartition{{Records: cutBatch()}}
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: "a", TopicID: b.Meta.Image().Topic("a").ID, Partitions: cut}}
	must.Get(req.RequestWith(t.Context(), testcluster.Client(t, b).Broker(1)))
	s.run("produce", "a", "5")
	s.run("group", "reset-offsets", "at", "--topic", "a", "--to", "3", "--execute")
	for flags, want := range map[string]string{
		"--from start": "0\n1\n2\n", "--from 4 -e": "", "--group new --from start": "0\n1\n2\n", "--group at": "", "--share queue": "0\n1\n2\n",
	} {
		out, _, err := s.try("", strings.Fields("consume a "+flags)...)
		if err == nil || out != want {
			t.Fatalf("%s: %q, %v", flags, out, err)
		}
		hasTexts(t, err.Error(), "a:0: the batch at offset 3 cannot be read", "consume a --partition 0 --from 5", "topic trim a:0 --before 5")
	}
	for flags, want := range map[string]string{"--until 3": "0\n1\n2\n", "--from start -n 3": "0\n1\n2\n", "--partition 0 --from 5 -e": "5\n"} {
		if out := s.run(strings.Fields("consume a " + flags)...); out != want {
			t.Errorf("%s: %q", flags, out)
		}
	}
	s.run("topic", "trim", "a:0", "--before", "5")
	if out := s.run("consume", "a", "--from", "start", "-e"); out != "5\n" {
		t.Errorf("after the trim: %q", out)
	}
	if out := s.run("consume", "a", "--share", "queue", "-n", "1"); out != "5\n" {
		t.Errorf("the share group goes on with %q", out)
	}
}
