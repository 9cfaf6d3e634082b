package broker

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"millrace/broker/errcode"
	"millrace/broker/replication"
	"millrace/engine"
	"millrace/engine/disk"
	"millrace/raft"
	"millrace/raft/controller"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// limitedDisk is a disk that says how much it has free.
type limitedDisk struct {
	disk.FS
	free *atomic.Int64
}

func (d limitedDisk) Statfs(string) (free, total int64, err error) {
	return d.free.Load(), 100 << 30, nil
}

// TestGroupsOnAFullDisk: groups work in the reserve. Where nothing is left of it, their clients are told something on which they wait.
func TestGroupsOnAFullDisk(t *testing.T) {
	var free atomic.Int64
	free.Store(50 << 30)
	const reserve = 8 << 30
	a := newAPICaller(t, func(o *Options) {
		o.engine = func(o *engine.Options) { o.FS, o.DiskReserveBytes = limitedDisk{o.FS, &free}, reserve }
	})
	group, id, generation := a.member()
	commit := func(group, id string, generation int32) int16 {
		req := kmsg.NewPtrOffsetCommitRequest()
		req.Version, req.Group, req.MemberID, req.Generation = 8, group, id, generation
		req.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: apisTopic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 5, LeaderEpoch: -1}}}}
		return a.call(req).(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode
	}

	free.Store(reserve * 3 / 4)
	eventually(t, "producers are refused", a.b.dirs.Home().DiskFull)
	if code := commit(group, id, generation); code != 0 {
		t.Errorf("commit: %v", kerr.ErrorForCode(code))
	}
	a.member() // a new group
	var o kadm.Offsets
	o.AddOffset(apisTopic, 0, 7, -1)
	if err := a.adm.CommitAllOffsets(testContext(t), a.fresh("group"), o); err != nil {
		t.Error(err)
	}

	free.Store(reserve / 4)
	eventually(t, "groups are refused", func() bool { return commit(group, id, generation) != 0 })
	if code := commit(group, id, generation); code != errcode.CoordinatorNotAvailable {
		t.Errorf("commit: %v", kerr.ErrorForCode(code))
	}
	join := a.join(a.fresh("group"), 3)
	join.Version = 5 // without a member id, which is where it would be given one
	r := a.call(join).(*kmsg.JoinGroupResponse)
	if r.ErrorCode != errcode.CoordinatorNotAvailable || r.MemberID != "" {
		t.Errorf("join: %v, member id %q", kerr.ErrorForCode(r.ErrorCode), r.MemberID)
	}
	if offset, code := a.committed(group); offset != 5 || code != 0 {
		t.Errorf("offset %d, error code %d", offset, code)
	}

	free.Store(50 << 30)
	eventually(t, "groups are served", func() bool { return commit(group, id, generation) == 0 })
}

// fleetDisks are the disks of a fleet's nodes, which a test fills and frees.
type fleetDisks [4]atomic.Int64

const fleetReserve = 8 << 30

func newFleetDisks() *fleetDisks {
	d := new(fleetDisks)
	d.free(1, 2, 3)
	return d
}

func (d *fleetDisks) use(o *Options) {
	bootstrap(o)
	free := &d[o.NodeID]
	o.engine = func(o *engine.Options) { o.FS, o.DiskReserveBytes = limitedDisk{o.FS, free}, fleetReserve }
}

func (d *fleetDisks) free(ids ...int32) {
	for _, id := range ids {
		d[id].Store(50 << 30)
	}
}

// fill leaves a part of the reserve, in which internal topics can still be written.
func (d *fleetDisks) fill(id int32) { d[id].Store(fleetReserve * 3 / 4) }

// inSync counts the partitions that have a node in their ISR, according to that node.
func (f *fleet) inSync(id int32) (n int) {
	f.b(id).meta.Image().EachTopic(func(t *raft.Topic) bool {
		for _, p := range t.Partitions.All() {
			if slices.Contains(p.ISR, id) {
				n++
			}
		}
		return true
	})
	return n
}

func TestNodeWithAFullDiskRetreatsAndReturns(t *testing.T) {
	if testing.Short() {
		t.Skip("runs a cluster for seconds")
	}
	f, disks, logged := newFleet(t, 1, 2, 3), newFleetDisks(), &logLines{}
	f.start(func(o *Options) {
		disks.use(o)
		logged.collect(o)
		o.Cluster.Controller = controller.Config{Scan: 50 * time.Millisecond, PreferAfter: time.Millisecond}
	}, 1, 2, 3)
	full := f.agree(1, 2, 3).Controller.NodeID
	a, b := full%3+1, (full+1)%3+1
	f.create(a, on("led", full, a, b), on("followed", a, b, full), on("idle", full, a, b), on("alone", full))
	c := f.client(a)
	for _, topic := range []string{"led", "followed", "alone"} {
		produceN(t, c, topic, 0, 10)
	}
	var offsets kadm.Offsets
	offsets.AddOffset("led", 0, 7, -1)
	if err := kadm.NewClient(c).CommitAllOffsets(testContext(t), "group", offsets); err != nil {
		t.Fatal(err)
	}
	all := f.agree(1, 2, 3).PartitionCount()

	disks.fill(full)
	eventually(t, "the node leaves all ISRs but one", func() bool { return f.inSync(full) == 1 })
	eventually(t, "another controller", func() bool { return f.b(a).meta.IsController() || f.b(b).meta.IsController() })
	c.ForceMetadataRefresh()
	produceN(t, c, "led", 10, 10)
	produceN(t, c, "followed", 10, 10)
	consumeAll(t, f.client(a, kgo.ConsumeTopics("alone")), 10)
	s, err := f.b(a).Operator().Status(testContext(t))
	if n, _ := s.Node(full); err != nil || !n.DiskFull || n.Leads != 1 {
		t.Errorf("status %+v, %v", n, err)
	}

	// The leader of the idle partition keeps offering a stream. The node must not return to the ISR by it.
	idle := f.b(a).meta.Image().Partition("idle", 0)
	refused := fmt.Sprintf("partition=%s follower=%d fails=6", replication.Key{Topic: f.b(a).meta.Image().Topic("idle").ID}, full)
	eventually(t, "the sixth refusal of a stream", func() bool { return strings.Contains(logged.String(), refused) })
	if now := f.b(a).meta.Image().Partition("idle", 0); now.PartitionEpoch != idle.PartitionEpoch {
		t.Errorf("the idle partition has changed from %+v to %+v", idle, now)
	}

	// Deletions reach the replica that is out of sync, inside its log and beyond its end.
	for topic, offset := range map[string]int64{"followed": 5, "led": 20} {
		var upTo kadm.Offsets
		upTo.AddOffset(topic, 0, offset, -1)
		if r, err := kadm.NewClient(c).DeleteRecords(testContext(t), upTo); err != nil || r.Error() != nil {
			t.Fatal(err, r.Error())
		}
		eventually(t, "the deletion on the full disk", func() bool { return f.b(full).partitions.Get(topic, 0).Log().LogStartOffset() == offset })
	}

	c.Close()
	f.stopNode(full)
	f.start(disks.use, full)
	if why := f.b(full).NotReady(); why != "" {
		t.Errorf("a node that starts with a full disk waits: %s", why)
	}
	disks.free(full)
	eventually(t, "the node is back in all ISRs", func() bool { return f.inSync(full) == all })
}

func TestNodesThatAreAllFullKeepServingGroups(t *testing.T) {
	f, disks := newFleet(t, 1, 2, 3), newFleetDisks()
	f.start(disks.use, 1, 2, 3)
	f.create(1, on("t", 3, 2, 1))
	produceN(t, f.client(1), "t", 0, 10)
	commit := func(offset int64) {
		t.Helper()
		var offsets kadm.Offsets
		offsets.AddOffset("t", 0, offset, -1)
		if err := kadm.NewClient(f.client(1)).CommitAllOffsets(testContext(t), "group", offsets); err != nil {
			t.Fatal(err)
		}
	}
	commit(1)
	for _, id := range []int32{3, 2} {
		disks.fill(id)
		eventually(t, "the node leaves the ISR", func() bool { return !slices.Contains(f.b(1).meta.Image().Partition("t", 0).ISR, id) })
	}
	disks.fill(1)
	eventually(t, "the last disk is full", f.b(1).dirs.Home().DiskFull)
	commit(2)
	consumeAll(t, f.client(1, kgo.ConsumeTopics("t")), 10)
}
