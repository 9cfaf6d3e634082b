package group

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"millrace/broker/coordinator/group/consumer"
	"millrace/broker/coordinator/group/record"
	"millrace/broker/coordinator/group/share"
	"millrace/broker/coordinator/group/topicset"
	"millrace/broker/coordinator/group/topology"
	"millrace/broker/protocol/errcode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// numbered returns n names with a prefix.
func numbered(prefix string, n int) []string {
	names := make([]string, n)
	for i := range names {
		names[i] = fmt.Sprint(prefix, i)
	}
	return names
}

// addTopics creates topics with one partition.
func (w *consumerWorld) addTopics(names []string) []string {
	w.setTopic(names[0], 1)
	for _, name := range names {
		w.topics.sizes[name] = 1
	}
	return names
}

// allocated returns the bytes that f allocates, as a measure of its work that does not depend on the machine.
func allocated(f func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

// wantLinear fails if ten times the size takes much more than ten times the work.
func wantLinear(t *testing.T, size int, work func(size int) uint64) {
	t.Helper()
	if small, large := work(size), work(10*size); large > 15*small {
		t.Errorf("%d bytes are allocated for a size of %d, and %d for ten times as much", small, size, large)
	}
}

func TestJoinsAndLeavesCostTheSameInLargerGroups(t *testing.T) {
	for name, subscribe := range map[string]func(r *reader, common []string, own string){
		"common topics and one of its own": func(r *reader, common []string, own string) { r.topics = append([]string{own}, common...) },
		"a pattern of its own":             func(r *reader, _ []string, own string) { r.regex = "orders-.*|" + own },
		"one topic of its own":             func(r *reader, _ []string, own string) { r.topics = []string{own} },
	} {
		t.Run(name, func(t *testing.T) {
			wantLinear(t, 40, func(members int) uint64 {
				w := newConsumerWorld(t)
				w.settings.MaxSize, w.settings.AssignmentInterval = members, time.Second
				common := w.addTopics(numbered("orders-", 200))
				var readers []*reader
				for _, own := range w.addTopics(numbered("reply-", members)) {
					r := w.reader("g", own)
					subscribe(r, common, own)
					readers = append(readers, r)
				}
				return allocated(func() {
					for _, r := range readers {
						r.wantBeat(errcode.None)
					}
					w.sleep(time.Second)
					w.work()
					for _, r := range readers {
						equal(t, "leave", r.leave(-1), errcode.None)
					}
				})
			})
		})
	}
}

func TestShareJoinsCostTheSameInLargerGroups(t *testing.T) {
	wantLinear(t, 10, func(members int) uint64 {
		w := newShareWorld(t)
		topics := w.addTopics(numbered("orders-", 100))
		return allocated(func() {
			for _, id := range numbered("m", members) {
				equal(t, "topics", len(w.shareBeat(errcode.None, "queue", id, 0, topics...).Assignment.TopicPartitions), len(topics))
			}
		})
	})
}

// The hash of a group with many topics is written when its assignment begins.
func TestAGroupWithManyTopicsFollowsThemAndKeepsItsEpoch(t *testing.T) {
	w := newConsumerWorld(t)
	w.settings.AssignmentInterval = time.Second
	topics := w.addTopics(numbered("orders-", 200))
	a, b := w.reader("g", "a", topics...), w.reader("g", "b", "t")
	a.wantBeat(errcode.None)
	b.wantBeat(errcode.None)
	w.setTopic("t", 5) // between the new epoch and its assignment
	w.settle(a, b)
	equal(t, "partitions of b", b.has(), "t[0 1 2 3 4]")
	w.checkLog()

	epoch := a.epoch
	w.failover(0)
	w.settle(a, b)
	equal(t, "epoch after a failover", a.epoch, epoch)

	w.setTopic("t", 6)
	w.settle(a, b)
	equal(t, "partitions of b", b.has(), "t[0 1 2 3 4 5]")

	w.settle(a, b)
	w.setTopic("u", 2)
	c := w.reader("g", "c", "u")
	w.settings.AssignmentInterval = time.Minute
	c.wantBeat(errcode.None)
	w.failover(0) // before the hash is written
	w.settle(a, b, c)
	equal(t, "partitions of c", c.has(), "u[0 1]")
}

// Other versions compare the hash in the log with their own.
func TestHashOfSubscribedTopicsIsStable(t *testing.T) {
	w := newConsumerWorld(t)
	a, b := w.reader("g", "a", append(w.addTopics(numbered("orders-", 200)), "none")...), w.reader("g", "b", "t")
	b.regex = "u|t"
	w.settle(a, b)
	epoch := w.s.consumers["g"].Records()[record.Key{Kind: record.KindEpoch, Group: "g"}].(*record.Epoch)
	equal(t, "hash", epoch.Hash, 777614328516393835)
}

func TestManyDifferentSubscriptionsAreAssignedByAJob(t *testing.T) {
	w := newConsumerWorld(t)
	w.settings.InlineWork, w.lazy = consumer.InlineWork, true
	topics := w.addTopics(numbered("orders-", 1000))
	for i, id := range numbered("m", 21) {
		w.reader("g", id, append([]string{id}, topics...)...).wantBeat(errcode.None)
		if i < 19 && len(w.jobs) > 0 {
			t.Fatalf("a job for %d members", i+1)
		}
	}
	equal(t, "jobs", len(w.jobs), 1)
}

func TestARefusedJoinLeavesNoMemberThatExpires(t *testing.T) {
	w := newConsumerWorld(t)
	a := w.reader("g", "a", "t")
	a.wantBeat(errcode.None)
	w.reject = errcode.CoordinatorNotAvailable
	w.reader("g", "b", "t").wantBeat(errcode.CoordinatorLoadInProgress)
	epoch := a.epoch
	for range 20 {
		w.sleep(5 * time.Second)
		a.wantBeat(errcode.None)
	}
	equal(t, "epoch", a.epoch, epoch)
}

func TestSubscriptionsHaveALimit(t *testing.T) {
	w := newShareWorld(t)
	all := numbered("t", topicset.NamesMax)
	w.reader("g", "a", all...).wantBeat(errcode.None)
	w.reader("g", "b", "t1").wantBeat(errcode.None)
	c := w.reader("g", "c", "other")
	c.wantBeat(errcode.InvalidRequest)
	equal(t, "message", *c.last.ErrorMessage, "The members of a group may subscribe to at most 100000 different topic names.")
	w.shareBeat(errcode.None, "queue", "a", 0, all...)
	w.shareBeat(errcode.None, "queue", "b", 0, "t1")
	w.shareBeat(errcode.InvalidRequest, "queue", "c", 0, "other")
}

func TestTopicNamesMustFitIntoARecord(t *testing.T) {
	w := newShareWorld(t)
	longest := strings.Repeat("x", stringBytesMax)
	w.reader("g", "a", longest).wantBeat(errcode.None)
	w.reader("g", "b", longest+"x").wantBeat(errcode.InvalidRequest)
	w.checkLog()
	w.shareBeat(errcode.None, "queue", "a", 0, longest)
	w.shareBeat(errcode.InvalidRequest, "queue", "b", 0, longest+"x")
}

// readers returns a topology whose subtopologies all read one topic.
func readers(subtopologies int, topic string) *kmsg.StreamsGroupHeartbeatRequestTopology {
	t := kmsg.NewStreamsGroupHeartbeatRequestTopology()
	for _, id := range numbered("", subtopologies) {
		s := kmsg.NewStreamsGroupHeartbeatRequestTopologySubtopology()
		s.SubtopologyID, s.SourceTopics = id, []string{topic}
		t.Subtopologies = append(t.Subtopologies, s)
	}
	return &t
}

func TestManyTasksAreAssignedByAJob(t *testing.T) {
	w := newStreamsWorld(t)
	w.lazy = true
	w.setTopic("wide", 1000)
	a, b := w.runner("a", "p"), w.runner("b", "q")
	a.topology, b.topology = readers(6, "wide"), readers(6, "wide")
	a.wantBeat(errcode.None)
	b.wantBeat(errcode.None)
	equal(t, "jobs", len(w.jobs), 1)
	equal(t, "tasks before the job", len(a.runs.Active), 0)
	equal(t, "interval", a.last.HeartbeatIntervalMillis, 500)
	w.work()
	w.settle(a, b)
	equal(t, "tasks of a", len(a.runs.Active), 3000)
	equal(t, "tasks of b", len(b.runs.Active), 3000)

	a.leave()
	b.leave() // while the job for its tasks runs
	records := len(w.log)
	w.work()
	equal(t, "records of the outdated job", len(w.log)-records, 0)
	equal(t, "state", w.describeStreams().State, "Empty")
	w.checkLog()
}

func TestTopologiesHaveLimits(t *testing.T) {
	const invalidTopology = 130
	entries, inputs := readers(1, "t"), readers(2, "wide")
	entries.Subtopologies[0].SourceTopics = numbered("t", topology.EntriesMax+1)
	inputs.Subtopologies[0].SourceTopics = strings.Fields(strings.Repeat("wide ", 1000))
	for want, top := range map[string]*kmsg.StreamsGroupHeartbeatRequestTopology{
		"101000 tasks; a streams group may have at most 100000": readers(101, "wide"),
		"at most 10000 subtopologies":                           readers(10_001, "t"),
		"at most 50000 topics":                                  entries,
		"may read at most 1000000":                              inputs,
	} {
		w := newStreamsWorld(t)
		w.setTopic("wide", 1000)
		r := w.runner("a", "p")
		r.topology = top
		if code := r.beat(); code != invalidTopology || !strings.Contains(r.message(), want) || len(w.s.streams) > 0 {
			t.Errorf("error %d %q, want %q", code, r.message(), want)
		}
	}
}

func TestTopicsThatGrowAboveTheLimitOfTasksAreReported(t *testing.T) {
	w := newStreamsWorld(t)
	r := w.runner("a", "p")
	r.topology = readers(101, "t")
	w.settle(r)
	w.setTopic("t", 1000)
	r.wantBeat(errcode.None)
	if s := r.last.Status; len(s) != 1 || s[0].StatusCode != topology.IncorrectlyPartitionedTopics || !strings.Contains(s[0].StatusDetail, "at most 100000") {
		t.Errorf("status %+v", s)
	}
}

func TestEndpointsAreNotSentAgainForOtherTopics(t *testing.T) {
	w := newStreamsWorld(t)
	r := w.runner("a", "p")
	r.endpoint = 1
	w.settle(r)
	w.setTopic("other", 1)
	r.wantBeat(errcode.None)
	equal(t, "endpoints", len(r.last.PartitionsByUserEndpoint), 0)
}

func TestJoinGroupHasALimitOfProtocols(t *testing.T) {
	w := newWorld(t)
	w.wantJoin(w.join("g", protocols(numbered("p", 2*protocolsMax)...)), errcode.MemberIDRequired)
	w.wantJoin(w.join("g", protocols(numbered("p", 2*protocolsMax+2)...)), errcode.InvalidRequest)
}

func TestEqualSubscriptionsOfClassicMembersAreDecodedOnce(t *testing.T) {
	w := newWorld(t)
	w.stable("g", 50, protocols("range", subscribe(numbered("orders-", 200)...)))
	g := w.s.groups["g"]
	if allocations := testing.AllocsPerRun(1, g.updateSubscribed); allocations > 400 || len(g.subscribed) != 200 {
		t.Errorf("%v allocations for %d topics", allocations, len(g.subscribed))
	}
}

// commitAll commits the first n partitions of a topic, and returns the error code of the first.
func (w *world) commitAll(group, topic string, n int) int16 {
	return w.commit(group, topic, 0, 1, func(req *kmsg.OffsetCommitRequest, _ *int16) {
		for p := 1; p < n; p++ {
			req.Topics[0].Partitions = append(req.Topics[0].Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: int32(p), Offset: 1})
		}
	})
}

func TestOffsetRequestsHaveLimits(t *testing.T) {
	w := newWorld(t)
	equal(t, "commit", w.commitAll("g", "t", commitPartitionsMax+1), errcode.InvalidCommitOffsetSize)
	equal(t, "records", len(w.log), 0)
	req := kmsg.NewPtrOffsetFetchRequest()
	req.Group, req.Topics = "g", []kmsg.OffsetFetchRequestTopic{{Topic: "t", Partitions: make([]int32, lookupPartitionsMax+1)}}
	token := w.newToken()
	w.take(w.s.OffsetFetch(w.now, token, Client{}, 7, req))
	equal(t, "fetch", response[*kmsg.OffsetFetchResponse](w, token).ErrorCode, errcode.InvalidRequest)
}

func TestPendingOffsetsCostTheSameInLargerTransactions(t *testing.T) {
	wantLinear(t, 100, func(partitions int) uint64 {
		w := newWorld(t)
		return allocated(func() {
			for p := range int32(partitions) {
				equal(t, "first", w.txnCommit(txn(1, 0), "g", "t", p, 1), errcode.None)
				equal(t, "second", w.txnCommit(txn(2, 0), "g", "t", p, 2), errcode.None)
				equal(t, "third", w.txnCommit(txn(3, 0), "g", "t", p, 3), errcode.None)
			}
			equal(t, "marker", w.endTxn(txn(2, 0), true), errcode.None)
			equal(t, "commit", w.commitAll("g", "t", partitions), errcode.None)
		})
	})
}

func TestOffsetsOfDeletedTopicsGoInSeveralSteps(t *testing.T) {
	w := newWorld(t)
	for _, group := range numbered("g", 5) {
		w.commitAll(group, "t", sweepRecordsMax)
		w.commitAll(group, "u", sweepRecordsMax)
		w.commit(group, "kept", 0, 1)
	}
	equal(t, "steps", w.deleteTopics("t", "u"), 10)
	left := 0
	w.reloaded().s.Committed(func(_, topic string, _ int32, _ int64) {
		equal(t, "topic", topic, "kept")
		left++
	})
	equal(t, "offsets", left, 5)
}

func TestShareGroupsForgetTopicsWhoseDeletionTheyMissed(t *testing.T) {
	w := newShareWorld(t)
	w.shareBeat(errcode.None, "queue", "m", 0, "t")
	w.loadShare(errcode.None, 2)
	delete(w.topics.sizes, "t")
	w.failover(0)
	w.sleep(w.cfg.OffsetsCheckInterval)
	equal(t, "states", len(w.reloaded().s.shares["queue"].Offsets()), 0)
}

func TestStartOffsetsOfShareGroupsCountAsCommitted(t *testing.T) {
	w := newShareWorld(t)
	w.shareBeat(errcode.None, "queue", "m", 0, "t")
	equal(t, "start", w.loadShare(errcode.None, 2).Start, share.ByPolicy)
	w.saveShare(errcode.None, 2, record.ShareState{LeaderEpoch: 1, Write: 1, Start: 7})
	var all []string
	w.s.Committed(func(group, topic string, partition int32, offset int64) {
		all = append(all, fmt.Sprintf("%s %s-%d %d", group, topic, partition, offset))
	})
	equal(t, "offsets", strings.Join(all, ", "), "queue t-2 7")
}
