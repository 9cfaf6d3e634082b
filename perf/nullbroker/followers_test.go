package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/engine/disk"
)

// startFollower returns the address and the journal of a follower, which ends with the test.
func startFollower(t *testing.T) (string, *journal) {
	t.Helper()
	j, err := openJournal(options{wait: true, io: "auto", dir: t.TempDir(), fileBytes: 2 << 20}, 0)
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error)
	go func() { ended <- follow(l, j) }()
	t.Cleanup(func() {
		if err := errors.Join(l.Close(), <-ended); !errors.Is(err, net.ErrClosed) {
			t.Error(err)
		}
		j.close()
	})
	return l.Addr().String(), j
}

func TestAnAcknowledgedRecordIsInTheFileOfEachFollower(t *testing.T) {
	first, one := startFollower(t)
	second, other := startFollower(t)
	b := startBroker(t, options{loops: 1, wait: true, io: "auto", followers: []string{first, second}})
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.addr.String()), kgo.DefaultProduceTopic("t"),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(2<<20))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	stored := disk.AlignedAlloc(2 << 20)
	for i, size := range []int{100, 1500 << 10, 900 << 10, 100} { // the buffers grow, and the files wrap
		value := bytes.Repeat([]byte{'a' + byte(i)}, size)
		if err := cl.ProduceSync(ctx, kgo.SliceRecord(value)).FirstErr(); err != nil {
			t.Fatal(err)
		}
		for _, j := range []*journal{one, other, b.journal[0]} {
			if _, err := j.file.ReadAt(stored, 0); err != nil || !bytes.Contains(stored, value) {
				t.Fatalf("a file lacks record %d: %v", i, err)
			}
		}
	}
}

func TestAFollowerRefusesAWriteThatExceedsItsFile(t *testing.T) {
	j := &journal{size: 1 << 20}
	var acks bytes.Buffer
	err := j.copyFrom(struct {
		io.Reader
		io.Writer
	}{bytes.NewReader(binary.BigEndian.AppendUint32(nil, 1<<30)), &acks})
	if !errors.Is(err, errRequest) || acks.Len() > 0 {
		t.Errorf("%v, and %d acknowledgements", err, acks.Len())
	}
}
