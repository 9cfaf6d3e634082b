package admin

import (
	"os"
	"path/filepath"
	"testing"

	"millrace/broker/tier"
	"millrace/broker/tier/store"
	"millrace/internal/testkit/must"
	"millrace/internal/testkit/testcluster"
)

// The oldest object is found only through the manifest of the newest one, so its repair needs a second pass.
func TestTierCheckHasMissingObjectsUploadedAgain(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	b, _ := testcluster.StartBroker(t, t.TempDir(), testcluster.WithTier(t, dir))
	c := testcluster.Client(t, b)
	testcluster.CreateTopic(t, c, "t", 1, "remote.storage.enable", "true")
	for i := range 3 {
		testcluster.ProduceN(t, c, "t", i, 1)
		testcluster.AwaitTier(t, b, "the record is uploaded", func(s tier.Status) bool { return s.Partitions[0].End > int64(i) })
	}
	objects := must.Get(filepath.Glob(dir + "/*.*/0/*"))
	must.OK(t, os.Remove(objects[0]))
	must.OK(t, os.Remove(objects[2]))

	tiered := &tiering{b.Tier(), store.Dir(dir)}
	for pass := range 2 {
		p := must.Get(tiered.check(testcluster.Context(t), TierCheckRequest{Deep: true})).Partitions[0]
		if len(p.Damage) > 0 || p.Error != "" || p.Objects != 3 || (len(p.Repaired) > 0) != (pass == 0) {
			t.Fatalf("check %d: %+v", pass, p)
		}
	}
}
