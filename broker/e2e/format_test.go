package e2e

import (
	"fmt"
	"strings"
	"testing"

	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// TestDirectoryOfFormatOneIsServed: testdata/format-1.tgz is what a broker left that had been stopped, started and killed. Each later
// version has to serve all of it. It is never made again; another format gets a file of its own.
func TestDirectoryOfFormatOneIsServed(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	testcluster.Unpack(t, "../testdata/format-1.tgz", dir)
	b, _ := testcluster.StartBroker(t, dir)

	orders := map[string]string{}
	for _, r := range testcluster.ConsumeN(t, testcluster.Client(t, b, kgo.ConsumeTopics("orders")), 1000) {
		orders[string(r.Key)] = string(r.Value)
	}
	prices := map[string]string{}
	c := testcluster.Client(t, b, kgo.ConsumeTopics("prices"))
	for len(prices) < 200 || prices["200"] != "price 4 of 200" {
		for _, r := range testcluster.ConsumeN(t, c, 1) {
			prices[string(r.Key)] = string(r.Value)
		}
	}
	for i := 1; i <= 1000; i++ {
		key := fmt.Sprint(i)
		if orders[key] != "order "+key {
			t.Errorf("order %s is %q", key, orders[key])
		}
		if i <= 200 && prices[key] != "price 4 of "+key {
			t.Errorf("price %s is %q", key, prices[key])
		}
	}
	offsets, err := kadm.NewClient(testcluster.Client(t, b)).FetchOffsets(testcluster.Context(t), "billing")
	if err != nil {
		t.Fatal(err)
	}
	for partition, want := range []int64{407, 393} {
		if o, _ := offsets.Lookup("orders", int32(partition)); o.At != want {
			t.Errorf("orders-%d was read to %d, not to %d", partition, want, o.At)
		}
	}
}

// TestDirectoryWithLargeBatchesIsServed: testdata/large-batches.tgz is what a broker with commits of 16 KiB left that was killed. Every fourth
// record is a batch of up to 2 MB, and the last ones are in the write-ahead log only, in parts. It is never made again.
func TestDirectoryWithLargeBatchesIsServed(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	testcluster.Unpack(t, "../testdata/large-batches.tgz", dir)
	b, _ := testcluster.StartBroker(t, dir)
	for i, r := range testcluster.ConsumeN(t, testcluster.Client(t, b, kgo.ConsumeTopics("scans")), 20) {
		want := fmt.Sprintf("scan %d ", i+1)
		if i%4 == 3 {
			want = strings.Repeat(want, 12_000*(i+1))
		} else {
			want = strings.Repeat(want, 10)
		}
		if string(r.Value) != want {
			t.Errorf("record %d has %d bytes, not %d, or others", i, len(r.Value), len(want))
		}
	}
}

// TestDirectoryWithInPlaceBatchesIsServed: testdata/in-place-batches.tgz is what a broker left that was killed while a producer sent 500 records of
// some 60 KB. The last 40 are in segments that no checkpoint names; the write-ahead log says where. It is never made again.
func TestDirectoryWithInPlaceBatchesIsServed(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	testcluster.Unpack(t, "../testdata/in-place-batches.tgz", dir)
	b, _ := testcluster.StartBroker(t, dir)
	for i, r := range testcluster.ConsumeN(t, testcluster.Client(t, b, kgo.ConsumeTopics("frames")), 500) {
		if want := strings.Repeat(fmt.Sprintf("frame %d ", i+1), 6000); string(r.Value) != want {
			t.Errorf("record %d has %d bytes, not %d, or others", i, len(r.Value), len(want))
		}
	}
}

// TestDirectoryWithKeptFilesIsServed: testdata/kept-files.tgz is what a broker with WAL files of 2 MiB left that was killed after 900 records. Four
// of five have some 60 KB, and most of those are in kept files only. The archive has no hard links, like many backups. It is never made again.
func TestDirectoryWithKeptFilesIsServed(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	testcluster.Unpack(t, "../testdata/kept-files.tgz", dir)
	b, _ := testcluster.StartBroker(t, dir)
	for i, r := range testcluster.ConsumeN(t, testcluster.Client(t, b, kgo.ConsumeTopics("frames")), 900) {
		repeats := 6000
		if (i+1)%5 == 0 {
			repeats = 6
		}
		if want := strings.Repeat(fmt.Sprintf("frame %d ", i+1), repeats); string(r.Value) != want {
			t.Errorf("record %d has %d bytes, not %d, or others", i, len(r.Value), len(want))
		}
	}
}
