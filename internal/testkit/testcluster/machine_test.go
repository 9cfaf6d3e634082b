package testcluster

import (
	"strconv"
	"strings"
	"testing"

	"millrace/engine/disk"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestABrokerHasACacheAndAFixedDisk(t *testing.T) {
	dir := t.TempDir()
	b, _ := StartBroker(t, dir, With(t, "millrace.shards", "1", "millrace.tail.ring.bytes", strconv.Itoa(1<<20), "millrace.commit.max.bytes", strconv.Itoa(64<<10)))
	if free, total, err := disk.OS().Statfs(dir); err != nil || free != 80<<30 || total != 100<<30 {
		t.Errorf("%d of %d bytes are free: %v", free, total, err)
	}
	c := Client(t, b, kgo.ProducerBatchCompression(kgo.NoCompression()))
	eventually.True(t, "the cache holds memory", func() bool {
		must.OK(t, c.ProduceSync(Context(t), &kgo.Record{Topic: "t", Value: []byte(strings.Repeat("x", 50<<10))}).FirstErr())
		return b.Dirs.Home().Stats().Shards[0].CacheBytes > 0
	})
}
