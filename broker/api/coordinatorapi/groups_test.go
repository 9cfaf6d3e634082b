package coordinatorapi_test

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"millrace/broker"
	"millrace/broker/api/coordinatorapi"
	"millrace/broker/coordinator"
	"millrace/broker/coordinator/group"
	"millrace/broker/protocol/errcode"
	"millrace/broker/replica"
	"millrace/broker/request/topicname"
	"millrace/engine"
	"millrace/engine/batch"
	"millrace/engine/disk"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Damage may be found in the replica of a deleted topic when a new topic of that name exists.
func TestEndOfADeletedPartitionLeavesItsSuccessorsCoordinator(t *testing.T) {
	t.Parallel()
	a := testcluster.NewCaller(t)
	name := a.Group()
	index := group.PartitionFor(name, int32(len(a.Broker.Partitions.Topic(topicname.Offsets).Partitions())))
	old := a.Broker.Partitions.Get(topicname.Offsets, index)
	if _, err := a.Admin.DeleteTopics(testcluster.Context(t), topicname.Offsets); err != nil {
		t.Fatal(err)
	}
	var o kadm.Offsets
	o.AddOffset(testcluster.CallerTopic, 0, 7, -1)
	if err := a.Admin.CommitAllOffsets(testcluster.Context(t), name, o); err != nil {
		t.Fatal(err)
	}
	if a.Broker.Partitions.Get(topicname.Offsets, index) == old {
		t.Fatal("this tests nothing")
	}
	old.Damaged(errors.New("a damaged batch"))
	if offset, code := a.Committed(name); offset != 7 || code != 0 {
		t.Errorf("offset %d, error code %d", offset, code)
	}
}

// A topic may be deleted after the broker has found it for a commit, and before the group takes the offset.
func TestOffsetCommittedDuringADeletionIsNotTheNextTopics(t *testing.T) {
	t.Parallel()
	var now atomic.Pointer[[16]byte] // the topic's id as the group sees it
	now.Store(new([16]byte))         // it is gone
	a := testcluster.NewCaller(t, func(o *broker.Options) {
		o.Hooks.Groups = func(c *group.Config) { c.TopicID = func(string) [16]byte { return *now.Load() } }
	})
	name := a.Group()

	commit := kmsg.NewPtrOffsetCommitRequest()
	commit.Version, commit.Group, commit.Generation = 8, name, -1
	commit.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: testcluster.CallerTopic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 5, LeaderEpoch: -1}}}}
	if errs := a.Call(commit).(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode; errs != 0 {
		t.Fatalf("commit: error code %d", errs)
	}
	now.Store(&[16]byte{1, 2, 3}) // and made anew
	if offset, code := a.Committed(name); offset != -1 || code != 0 {
		t.Errorf("the new topic begins with offset %d, error code %d", offset, code)
	}
}

// OffsetFetch version 1 has error codes in its partitions only. A client that gets none there starts without its offsets.
func TestOldOffsetFetchIsToldThatTheCoordinatorLoads(t *testing.T) {
	t.Parallel()
	a := testcluster.NewCaller(t)
	name := a.Group()
	occupied, ended := make(chan struct{}), make(chan struct{})
	defer close(ended)
	for range a.Broker.LoadersMax { // keeps loads from starting
		a.Broker.Loaders.Go(func(context.Context) { occupied <- struct{}{}; <-ended })
		<-occupied
	}
	reload(a, name)
	for version := int16(1); version <= 7; version++ {
		req := a.Valid(9, version).(*kmsg.OffsetFetchRequest)
		req.Group = name
		r := a.Call(req).(*kmsg.OffsetFetchResponse)
		code := r.ErrorCode
		if version == 1 {
			if len(r.Topics) != 1 || len(r.Topics[0].Partitions) != 1 {
				t.Fatalf("version 1: %+v", r)
			}
			code = r.Topics[0].Partitions[0].ErrorCode
			if r.Topics[0].Partitions[0].Metadata == nil {
				t.Error("version 1: no metadata, which is \"\" in Kafka")
			}
		} else if len(r.Topics) > 0 {
			t.Errorf("version %d: topics beside the error of the group: %+v", version, r.Topics)
		}
		if code != errcode.CoordinatorLoadInProgress {
			t.Errorf("version %d: error code %d", version, code)
		}
	}
}

func TestOffsetsOfAnUnknownTopicIDHaveMetadata(t *testing.T) {
	t.Parallel()
	a := testcluster.NewCaller(t)
	req := kmsg.NewPtrOffsetFetchRequest()
	req.Version = testcluster.OffsetsByID
	req.Groups = []kmsg.OffsetFetchRequestGroup{{Group: a.Group(), Topics: []kmsg.OffsetFetchRequestGroupTopic{{TopicID: [16]byte{1}, Partitions: []int32{0}}}}}
	p := a.Call(req).(*kmsg.OffsetFetchResponse).Groups[0].Topics[0].Partitions[0]
	if p.ErrorCode != errcode.UnknownTopicID || p.Metadata == nil || *p.Metadata != "" {
		t.Errorf("%+v", p)
	}
}

// slowDisk is a disk that writes no segments while gate is held. It still writes the write-ahead log.
type slowDisk struct {
	disk.FS
	gate *sync.Mutex
}

type slowFile struct {
	disk.File
	gate *sync.Mutex
}

func (d slowDisk) OpenFile(name string, flag int, perm fs.FileMode) (disk.File, error) {
	f, err := d.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return slowFile{f, d.gate}, nil
}

func (f slowFile) WritevAt(parts [][]byte, off int64) error {
	f.gate.Lock()
	defer f.gate.Unlock()
	return f.File.WritevAt(parts, off)
}

func (f slowFile) WriteAt(p []byte, off int64) (int, error) {
	f.gate.Lock()
	defer f.gate.Unlock()
	return f.File.WriteAt(p, off)
}

// fullLog is a coordinator whose log has no room until letGo is called.
type fullLog struct {
	*testcluster.Caller
	name    string
	s       *coordinatorapi.GroupCoordinator
	now     atomic.Int64 // in seconds
	answers chan int16
	letGo   func()
}

func newFullLog(t *testing.T) *fullLog {
	f := &fullLog{answers: make(chan int16, 100)}
	var gate sync.Mutex
	start := time.Now()
	f.Caller = testcluster.NewCaller(t, func(o *broker.Options) {
		o.Hooks.Engine = func(e *engine.Options) { e.FS = slowDisk{disk.OS(), &gate} }
		o.Now = func() time.Time { return start.Add(time.Duration(f.now.Load()) * time.Second) }
	})
	f.name = f.Group()
	f.s, _ = f.Broker.Coordinators.GroupCoordinator(f.name)
	eventually.True(t, "the write-ahead log's first files", func() bool { // a file that is created later would make room
		files, err := filepath.Glob(filepath.Join(f.Broker.Options.DataDir, "shard-000", "wal-??????"))
		return err == nil && len(files) > 2
	})
	gate.Lock()
	f.letGo = sync.OnceFunc(gate.Unlock)
	t.Cleanup(f.letGo)
	for _, size := range []int{100_000, 10} {
		b := batch.NewBuilder(0, 0)
		b.Append(0, nil, make([]byte, size), nil)
		raw := b.Build()
		h, err := batch.ParseHeader(raw)
		if err != nil {
			t.Fatal(err)
		}
		// The ring frees records that are in segments already shortly after an append has asked for room.
		for refused := time.Now(); time.Since(refused) < 300*time.Millisecond; {
			_, _, err = f.Broker.Partitions.Get(testcluster.CallerTopic, 0).Append(engine.AppendRequest{Batch: raw, Header: h}, replica.Acks{}, nil, 0)
			switch {
			case err == nil:
				refused = time.Now()
			case errors.Is(err, engine.ErrBusy):
				time.Sleep(time.Millisecond)
			default:
				t.Fatal(err)
			}
		}
	}
	return f
}

// commit commits offsets 0 to n-1, in this order.
func (f *fullLog) commit(n int) {
	for offset := range n {
		req := f.Valid(8, 8).(*kmsg.OffsetCommitRequest)
		req.Group, req.Topics[0].Partitions[0].Offset = f.name, int64(offset)
		token := coordinator.ReplyTo(func(r kmsg.Response) {
			f.answers <- r.(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode
		})
		f.s.Run(func(now time.Time, st *group.Machine) group.Effects {
			return st.OffsetCommit(now, token, group.Client{}, 8, req)
		})
	}
}

func (f *fullLog) wantAnswers(n int, code int16) {
	f.T.Helper()
	for range n {
		if got := <-f.answers; got != code {
			f.T.Errorf("error code %d, want %d", got, code)
		}
	}
}

// A crash or an election must not undo what a coordinator has answered, neither to a commit nor to a fetch of an offset.
func TestGroupsAnswerOnceTheirRecordsAreCommitted(t *testing.T) {
	t.Parallel()
	var silent atomic.Bool
	a := testcluster.NewCaller(t, func(o *broker.Options) {
		o.Hooks.Engine = func(e *engine.Options) {
			e.NewQueue = func(mode disk.Mode, depth int) (disk.Queue, string, error) {
				q, warning, err := disk.NewQueue(mode, depth)
				return testcluster.SilentQueue{Queue: q, Silent: &silent}, warning, err
			}
		}
	})
	name := a.Group()
	s, _ := a.Broker.Coordinators.GroupCoordinator(name)
	answers := make(chan kmsg.Response, 2)
	token := coordinator.ReplyTo(func(r kmsg.Response) { answers <- r })
	commit, fetch := a.Valid(8, 8).(*kmsg.OffsetCommitRequest), a.Valid(9, 7).(*kmsg.OffsetFetchRequest)
	commit.Group, fetch.Group = name, name
	silent.Store(true)
	s.Run(func(now time.Time, st *group.Machine) group.Effects {
		return st.OffsetCommit(now, token, group.Client{}, 8, commit)
	})
	s.Run(func(now time.Time, st *group.Machine) group.Effects {
		return st.OffsetFetch(now, token, group.Client{}, 7, fetch)
	})
	if len(answers) > 0 {
		t.Errorf("an answer before its record is on the device: %+v", <-answers)
	}
	silent.Store(false)
	if r := (<-answers).(*kmsg.OffsetCommitResponse); r.Topics[0].Partitions[0].ErrorCode != 0 {
		t.Errorf("%+v", r)
	}
	if r := (<-answers).(*kmsg.OffsetFetchResponse); r.Topics[0].Partitions[0].Offset != 3 {
		t.Errorf("%+v", r)
	}
}

// Producers that are faster than the disk fill the log repeatedly.
func TestGroupsWaitForRoomInTheLog(t *testing.T) {
	f := newFullLog(t)
	f.commit(10)
	f.letGo()
	f.wantAnswers(10, 0)
	reload(f.Caller, f.name) // the log must have the offsets
	if offset, code := loadedOffset(f.Caller, f.name); offset != 9 || code != 0 {
		t.Errorf("offset %d, error code %d", offset, code)
	}
}

func TestGroupsDoNotWaitForRoomForEver(t *testing.T) {
	f := newFullLog(t)
	f.commit(10)
	f.now.Store(6)
	f.wantAnswers(10, errcode.CoordinatorNotAvailable)
	f.commit(10)
	f.s.Stop()
	f.wantAnswers(10, errcode.NotCoordinator)
}

// The record of a group contains the metadata of all members. Members that subscribe to thousands of topics by a pattern repeat
// the same names.
func TestAGroupMayBeLargerThanACommit(t *testing.T) {
	t.Parallel()
	a := testcluster.NewCaller(t)
	name := a.Fresh("group")
	member := a.Call(a.Join(name, 5)).(*kmsg.JoinGroupResponse)
	req := a.Sync(name, member.MemberID, member.Generation, 3)
	said := bytes.Repeat([]byte("a-topic-of-many "), a.Broker.Dirs.Home().CommitBatchBytes()/8)
	req.GroupAssignment[0].MemberAssignment = said
	if code := a.Call(req).(*kmsg.SyncGroupResponse).ErrorCode; code != 0 {
		t.Fatalf("error code %d", code)
	}
	reload(a, name)
	loadedOffset(a, name)
	ask := kmsg.NewPtrDescribeGroupsRequest()
	ask.Groups = []string{name}
	g := a.Call(ask).(*kmsg.DescribeGroupsResponse).Groups[0]
	if len(g.Members) != 1 || !bytes.Equal(g.Members[0].MemberAssignment, said) {
		t.Errorf("state %s with %d members after a load", g.State, len(g.Members))
	}
}

// The partition of a group is computed from the number of partitions.
func TestOffsetsTopicGetsNoPartitions(t *testing.T) {
	t.Parallel()
	a := testcluster.NewCaller(t)
	name := a.Group()
	had := len(a.Broker.Partitions.Topic(topicname.Offsets).Partitions())
	r, err := a.Admin.UpdatePartitions(testcluster.Context(t), 2*had+1, topicname.Offsets)
	if err != nil {
		t.Fatal(err)
	}
	if !errors.Is(r[topicname.Offsets].Err, kerr.InvalidPartitions) {
		t.Errorf("more partitions: %v", r[topicname.Offsets].Err)
	}
	if offset, code := a.Committed(name); offset != 5 || code != 0 {
		t.Errorf("offset %d, error code %d", offset, code)
	}
}

func TestGroupsBeyondOneResponseAreDescribedOnASecondRequest(t *testing.T) {
	t.Parallel()
	a := testcluster.NewCaller(t, func(o *broker.Options) {
		others := o.Hooks.Groups
		o.Hooks.Groups = func(c *group.Config) {
			if c.BytesMax = 10_000; others != nil {
				others(c)
			}
		}
	})
	ask := kmsg.NewPtrDescribeGroupsRequest()
	for range 3 {
		name := a.Fresh("group")
		member := a.Call(a.Join(name, 5)).(*kmsg.JoinGroupResponse)
		req := a.Sync(name, member.MemberID, member.Generation, 3)
		req.GroupAssignment[0].MemberAssignment = make([]byte, 9000)
		if code := a.Call(req).(*kmsg.SyncGroupResponse).ErrorCode; code != 0 {
			t.Fatalf("error code %d", code)
		}
		ask.Groups = append(ask.Groups, name)
	}
	for _, want := range []int{1, 0} {
		groups := a.Call(ask).(*kmsg.DescribeGroupsResponse).Groups
		ask.Groups = nil
		for _, g := range groups {
			if g.ErrorCode == errcode.CoordinatorLoadInProgress {
				ask.Groups = append(ask.Groups, g.Group)
			} else if len(g.Members) != 1 {
				t.Errorf("error code %d and %d members", g.ErrorCode, len(g.Members))
			}
		}
		if len(ask.Groups) != want {
			t.Fatalf("%d of %d groups are left for another request, want %d", len(ask.Groups), len(groups), want)
		}
	}
}
