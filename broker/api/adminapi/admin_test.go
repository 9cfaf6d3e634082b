package adminapi_test

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"millrace/broker"
	"millrace/broker/request/topicname"
	"millrace/engine"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestCreateTopicsAnswersEachTopicByItself(t *testing.T) {
	t.Parallel()
	b, _ := testcluster.StartBroker(t, t.TempDir())
	c := testcluster.Client(t, b)
	testcluster.CreateTopic(t, c, "there.is", 1)
	manual := func(name string, partitions int32, rf int16, replicas ...[]int32) kmsg.CreateTopicsRequestTopic {
		q := testcluster.NewTopic(name, partitions, rf)
		for i, r := range replicas {
			a := kmsg.NewCreateTopicsRequestTopicReplicaAssignment()
			a.Partition, a.Replicas = int32(i), r
			q.ReplicaAssignment = append(q.ReplicaAssignment, a)
		}
		return q
	}
	gap := manual("gap", -1, -1, []int32{1}, []int32{1})
	gap.ReplicaAssignment[1].Partition = 2
	nullConfig := testcluster.NewTopic("null", 1, 1, "retention.ms", "")
	nullConfig.Configs[0].Value = nil
	cases := []struct {
		q    kmsg.CreateTopicsRequestTopic
		want error
		text string
	}{
		{testcluster.NewTopic("plain", 3, 1), nil, ""},
		{testcluster.NewTopic("defaults", -1, -1), nil, ""},
		{testcluster.NewTopic("configured", 1, 1, "cleanup.policy", "compact", "segment.bytes", "65536"), nil, ""},
		{manual("manual", -1, -1, []int32{1}, []int32{1}), nil, ""},
		{testcluster.NewTopic("there.is", 1, 1), kerr.TopicAlreadyExists, "Topic 'there.is' already exists."},
		{testcluster.NewTopic("there_is", 1, 1), kerr.InvalidTopicException, "collides with existing topic: there.is"},
		{testcluster.NewTopic("a.b", 1, 1), nil, ""},
		{testcluster.NewTopic("a_b", 1, 1), kerr.InvalidTopicException, "collides with existing topic: a.b"},
		{testcluster.NewTopic("", 1, 1), kerr.InvalidTopicException, "empty string"},
		{testcluster.NewTopic("..", 1, 1), kerr.InvalidTopicException, "not allowed"},
		{testcluster.NewTopic("white space", 1, 1), kerr.InvalidTopicException, "other than ASCII"},
		{testcluster.NewTopic(strings.Repeat("x", 250), 1, 1), kerr.InvalidTopicException, "longer than"},
		{testcluster.NewTopic("rf3", 1, 3), kerr.InvalidReplicationFactor, "only 1 broker(s)"},
		{testcluster.NewTopic("rf0", 1, 0), kerr.InvalidReplicationFactor, "non-positive"},
		{testcluster.NewTopic("p0", 0, 1), kerr.InvalidPartitions, "non-positive"},
		{testcluster.NewTopic("p-2", -2, 1), kerr.InvalidPartitions, "non-positive"},
		{testcluster.NewTopic("huge", 2_000_000_000, 1), kerr.InvalidPartitions, "limit"},
		{testcluster.NewTopic("typo", 1, 1, "retention.mss", "1"), kerr.InvalidConfig, "did you mean retention.ms?"},
		{testcluster.NewTopic("bad", 1, 1, "retention.ms", "soon"), kerr.InvalidConfig, "Not a number of type LONG"},
		{nullConfig, kerr.InvalidConfig, "Null value"},
		{manual("m1", 2, -1, []int32{1}), kerr.InvalidRequest, "numPartitions"},
		{manual("m2", -1, 1, []int32{1}), kerr.InvalidRequest, "replication factor"},
		{manual("m3", -1, -1, []int32{9}), kerr.InvalidReplicaAssignment, "broker 9"},
		{manual("m4", -1, -1, []int32{1, 1}), kerr.InvalidReplicaAssignment, "more than once"},
		{manual("m5", -1, -1, []int32{}), kerr.InvalidReplicaAssignment, "empty"},
		{gap, kerr.InvalidReplicaAssignment, "consecutive"},
		{testcluster.NewTopic(topicname.ClusterMetadata, 1, 1), kerr.InvalidRequest, "prohibited"},
	}
	for _, validateOnly := range []bool{true, false} {
		req := testcluster.CreateRequest()
		for _, tc := range cases {
			req.Topics = append(req.Topics, tc.q)
		}
		req.Topics = append(req.Topics, testcluster.NewTopic("twice", 1, 1), testcluster.NewTopic("twice", 1, 1))
		req.ValidateOnly = validateOnly
		resp := testcluster.Ask(t, c, req)
		if len(resp.Topics) != len(cases)+1 {
			t.Fatalf("%d answers for %d topics", len(resp.Topics), len(cases)+1)
		}
		for i, tc := range cases {
			r := resp.Topics[i]
			testcluster.WantCode(t, tc.q.Topic, r.ErrorCode, tc.want)
			if r.ErrorMessage != nil != (tc.want != nil) || r.ErrorMessage != nil && !strings.Contains(*r.ErrorMessage, tc.text) {
				t.Errorf("%s: message %v; want %q", tc.q.Topic, r.ErrorMessage, tc.text)
			}
			if created := tc.want == nil && !validateOnly; (r.TopicID != [16]byte{}) != created {
				t.Errorf("%s: topic id %x", tc.q.Topic, r.TopicID)
			}
			if tc.want == nil && (r.NumPartitions < 1 || r.ReplicationFactor != 1 || len(r.Configs) == 0) {
				t.Errorf("%s: %d partitions, %d replicas, %d settings", tc.q.Topic, r.NumPartitions, r.ReplicationFactor, len(r.Configs))
			}
		}
		testcluster.WantCode(t, "twice", resp.Topics[len(cases)].ErrorCode, kerr.InvalidRequest)
	}
	topics, err := kadm.NewClient(c).ListTopics(testcluster.Context(t))
	if err != nil {
		t.Fatal(err)
	}
	want := []string{"a.b", "configured", "defaults", "manual", "plain", "there.is"}
	if names := topics.Names(); !slices.Equal(names, want) {
		t.Errorf("topics %v; want %v", names, want)
	}
}

func TestCreateTopicsSpeaksEveryVersion(t *testing.T) {
	t.Parallel()
	b, _ := testcluster.StartBroker(t, t.TempDir())
	for v := int16(2); v <= 7; v++ {
		name := "v" + string(rune('0'+v))
		r := testcluster.CreateTopic(t, testcluster.PinnedClient(t, b, 19, v), name, 2)
		if (r.TopicID != [16]byte{}) != (v >= 7) || v >= 5 && r.NumPartitions != 2 {
			t.Errorf("version %d: %+v", v, r)
		}
		testcluster.ProduceN(t, testcluster.Client(t, b, kgo.DefaultProduceTopic(name)), name, 0, 1)
	}
}

func TestDeletedTopicIsGoneAndItsNameIsFree(t *testing.T) {
	t.Parallel()
	b, _ := testcluster.StartBroker(t, t.TempDir())
	c := testcluster.Client(t, b)
	id := testcluster.CreateTopic(t, c, "d", 1).TopicID
	testcluster.ProduceN(t, c, "d", 0, 10)
	byID := kmsg.NewPtrDeleteTopicsRequest()
	byID.TimeoutMillis = 10000
	q := kmsg.NewDeleteTopicsRequestTopic()
	q.TopicID = id
	byID.Topics = append(byID.Topics, q)
	resp := testcluster.Ask(t, c, byID)
	if r := resp.Topics[0]; r.ErrorCode != 0 || r.Topic == nil || *r.Topic != "d" || r.TopicID != id {
		t.Errorf("%+v", r)
	}
	if again := testcluster.CreateTopic(t, c, "d", 1).TopicID; again == id {
		t.Error("the same topic id again")
	}
	ends, err := kadm.NewClient(c).ListEndOffsets(testcluster.Context(t), "d")
	if o, _ := ends.Lookup("d", 0); err != nil || o.Err != nil || o.Offset != 0 {
		t.Errorf("the new topic ends at %+v, %v", o, err)
	}
}

func TestDeleteTopicsRefusals(t *testing.T) {
	t.Parallel()
	b, _ := testcluster.StartBroker(t, t.TempDir())
	c := testcluster.Client(t, b)
	id := testcluster.CreateTopic(t, c, "x", 1).TopicID
	named := func(name string) kmsg.DeleteTopicsRequestTopic {
		q := kmsg.NewDeleteTopicsRequestTopic()
		q.Topic = kmsg.StringPtr(name)
		return q
	}
	numbered := kmsg.NewDeleteTopicsRequestTopic()
	numbered.TopicID = [16]byte{1}
	both := named("both")
	both.TopicID = id
	req := kmsg.NewPtrDeleteTopicsRequest()
	req.TimeoutMillis = 10000
	req.Topics = []kmsg.DeleteTopicsRequestTopic{named("absent"), numbered, both, kmsg.NewDeleteTopicsRequestTopic(), named("x"), named("x")}
	resp := testcluster.Ask(t, c, req)
	want := []error{kerr.UnknownTopicOrPartition, kerr.UnknownTopicID, kerr.InvalidRequest, kerr.InvalidRequest, kerr.InvalidRequest}
	if len(resp.Topics) != len(want) {
		t.Fatalf("%d answers", len(resp.Topics))
	}
	for i, w := range want {
		testcluster.WantCode(t, "delete", resp.Topics[i].ErrorCode, w)
	}
	if b.Meta.Image().Topic("x") == nil {
		t.Error("a topic named twice was deleted")
	}
	for v := int16(1); v <= 6; v++ {
		name := "v" + string(rune('0'+v))
		testcluster.CreateTopic(t, c, name, 1)
		req := kmsg.NewPtrDeleteTopicsRequest()
		req.TimeoutMillis = 10000
		req.TopicNames, req.Topics = []string{name}, []kmsg.DeleteTopicsRequestTopic{named(name)}
		resp := testcluster.Ask(t, testcluster.PinnedClient(t, b, 20, v), req)
		if resp.Topics[0].ErrorCode != 0 || b.Meta.Image().Topic(name) != nil {
			t.Errorf("version %d: %+v", v, resp)
		}
	}
}

func TestCreatePartitions(t *testing.T) {
	t.Parallel()
	b, _ := testcluster.StartBroker(t, t.TempDir())
	c := testcluster.Client(t, b)
	testcluster.CreateTopic(t, c, "p", 2)
	ask := func(topic string, count int32, validateOnly bool, replicas ...[]int32) kmsg.CreatePartitionsResponseTopic {
		t.Helper()
		req := kmsg.NewPtrCreatePartitionsRequest()
		req.TimeoutMillis, req.ValidateOnly = 10000, validateOnly
		q := kmsg.NewCreatePartitionsRequestTopic()
		q.Topic, q.Count = topic, count
		for _, r := range replicas {
			a := kmsg.NewCreatePartitionsRequestTopicAssignment()
			a.Replicas = r
			q.Assignment = append(q.Assignment, a)
		}
		req.Topics = append(req.Topics, q)
		resp := testcluster.Ask(t, c, req)
		return resp.Topics[0]
	}
	testcluster.WantCode(t, "same", ask("p", 2, false).ErrorCode, kerr.InvalidPartitions)
	testcluster.WantCode(t, "less", ask("p", 1, false).ErrorCode, kerr.InvalidPartitions)
	testcluster.WantCode(t, "absent", ask("q", 1, false).ErrorCode, kerr.UnknownTopicOrPartition)
	testcluster.WantCode(t, "too few assignments", ask("p", 4, false, []int32{1}).ErrorCode, kerr.InvalidReplicaAssignment)
	testcluster.WantCode(t, "unknown broker", ask("p", 3, false, []int32{7}).ErrorCode, kerr.InvalidReplicaAssignment)
	testcluster.WantCode(t, "validate only", ask("p", 4, true).ErrorCode, nil)
	if n := b.Meta.Image().Topic("p").Partitions.Len(); n != 2 {
		t.Errorf("validation made %d partitions", n)
	}
	testcluster.WantCode(t, "more", ask("p", 4, false).ErrorCode, nil)
	testcluster.WantCode(t, "more, by hand", ask("p", 5, false, []int32{1}).ErrorCode, nil)
	p := testcluster.Client(t, b, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err := p.ProduceSync(testcluster.Context(t), &kgo.Record{Topic: "p", Partition: 4, Value: []byte("v")}).FirstErr(); err != nil {
		t.Error(err)
	}
}

func TestDeleteRecordsMovesTheLogStart(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	b, stop := testcluster.StartBroker(t, dir)
	c := testcluster.Client(t, b)
	testcluster.CreateTopic(t, c, "r", 1)
	testcluster.CreateTopic(t, c, "compacted", 1, "cleanup.policy", "compact")
	testcluster.ProduceN(t, c, "r", 0, 100)
	ask := func(topic string, partition int32, offset int64) (int64, int16) {
		t.Helper()
		req := kmsg.NewPtrDeleteRecordsRequest()
		req.TimeoutMillis = 10000
		q, p := kmsg.NewDeleteRecordsRequestTopic(), kmsg.NewDeleteRecordsRequestTopicPartition()
		p.Partition, p.Offset = partition, offset
		q.Topic, q.Partitions = topic, append(q.Partitions, p)
		req.Topics = append(req.Topics, q)
		resp := testcluster.Ask(t, c, req)
		r := resp.Topics[0].Partitions[0]
		return r.LowWatermark, r.ErrorCode
	}
	for _, tc := range []struct {
		topic     string
		partition int32
		offset    int64
		low       int64
		want      error
	}{
		{"r", 0, 40, 40, nil},
		{"r", 0, 10, 40, nil}, // behind the start already
		{"r", 0, 101, -1, kerr.OffsetOutOfRange},
		{"r", 0, -2, -1, kerr.OffsetOutOfRange},
		{"r", 3, 0, -1, kerr.UnknownTopicOrPartition},
		{"none", 0, 0, -1, kerr.UnknownTopicOrPartition},
		{"compacted", 0, 0, -1, kerr.PolicyViolation},
		{topicname.Offsets, 0, 0, -1, kerr.InvalidTopicException},
	} {
		low, code := ask(tc.topic, tc.partition, tc.offset)
		testcluster.WantCode(t, tc.topic, code, tc.want)
		if low != tc.low {
			t.Errorf("%s to %d: low watermark %d, not %d", tc.topic, tc.offset, low, tc.low)
		}
	}
	c.Close()
	stop()
	b, _ = testcluster.StartBroker(t, dir)
	c = testcluster.Client(t, b)
	starts, err := kadm.NewClient(c).ListStartOffsets(testcluster.Context(t), "r")
	if o, _ := starts.Lookup("r", 0); err != nil || o.Offset != 40 {
		t.Errorf("after a restart the log starts at %d, %v", o.Offset, err)
	}
	if low, _ := ask("r", 0, -1); low != 100 {
		t.Errorf("to the high watermark: %d", low)
	}
}

func describe(t testing.TB, c *kgo.Client, kind kmsg.ConfigResourceType, name string, keys ...string) kmsg.DescribeConfigsResponseResource {
	t.Helper()
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.IncludeSynonyms, req.IncludeDocumentation = true, true
	q := kmsg.NewDescribeConfigsRequestResource()
	q.ResourceType, q.ResourceName, q.ConfigNames = kind, name, keys
	req.Resources = append(req.Resources, q)
	resp := testcluster.Ask(t, c, req)
	return resp.Resources[0]
}

func alter(t testing.TB, c *kgo.Client, kind kmsg.ConfigResourceType, name, key string, op kmsg.IncrementalAlterConfigOp, value *string) (int16, string) {
	t.Helper()
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	q, e := kmsg.NewIncrementalAlterConfigsRequestResource(), kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
	e.Name, e.Op, e.Value = key, op, value
	q.ResourceType, q.ResourceName, q.Configs = kind, name, append(q.Configs, e)
	req.Resources = append(req.Resources, q)
	resp := testcluster.Ask(t, c, req)
	r := resp.Resources[0]
	if r.ErrorMessage == nil {
		return r.ErrorCode, ""
	}
	return r.ErrorCode, *r.ErrorMessage
}

const (
	topicResource  = kmsg.ConfigResourceTypeTopic
	brokerResource = kmsg.ConfigResourceTypeBroker
	opSet          = kmsg.IncrementalAlterConfigOpSet
	opDelete       = kmsg.IncrementalAlterConfigOpDelete
	opAppend       = kmsg.IncrementalAlterConfigOpAppend
	opSubtract     = kmsg.IncrementalAlterConfigOpSubtract
)

func TestAlteredTopicConfigsAreDescribedAndInForce(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	b, stop := testcluster.StartBroker(t, dir)
	c := testcluster.Client(t, b)
	testcluster.CreateTopic(t, c, "c", 1)
	value := kmsg.StringPtr
	for _, tc := range []struct {
		key   string
		op    kmsg.IncrementalAlterConfigOp
		value *string
		want  error
	}{
		{"max.message.bytes", opSet, value("1000"), nil},
		{"cleanup.policy", opAppend, value("compact"), nil},
		{"retention.ms", opSet, value("-5"), kerr.InvalidConfig},
		{"retention.mss", opSet, value("5"), kerr.InvalidConfig},
		{"retention.ms", opSet, nil, kerr.InvalidRequest},
		{"retention.ms", opAppend, value("5"), kerr.InvalidConfig},
		{"retention.ms", 77, value("5"), kerr.InvalidRequest},
	} {
		code, text := alter(t, c, topicResource, "c", tc.key, tc.op, tc.value)
		testcluster.WantCode(t, tc.key+" "+text, code, tc.want)
	}
	code, _ := alter(t, c, topicResource, "none", "retention.ms", opSet, value("5"))
	testcluster.WantCode(t, "unknown topic", code, kerr.UnknownTopicOrPartition)
	r := describe(t, c, topicResource, "c", "max.message.bytes", "cleanup.policy")
	if len(r.Configs) != 2 || *r.Configs[0].Value != "delete,compact" || *r.Configs[1].Value != "1000" ||
		r.Configs[1].Source != kmsg.ConfigSourceDynamicTopicConfig || len(r.Configs[1].ConfigSynonyms) != 2 ||
		r.Configs[1].ConfigType != kmsg.ConfigTypeInt || r.Configs[1].Documentation == nil {
		t.Errorf("%+v", r.Configs)
	}
	p := testcluster.Client(t, b, kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err := p.ProduceSync(testcluster.Context(t), &kgo.Record{Topic: "c", Key: []byte("k"), Value: make([]byte, 2000)}).FirstErr(); !errors.Is(err, kerr.MessageTooLarge) {
		t.Errorf("a record above max.message.bytes: %v", err)
	}
	if code, text := alter(t, c, topicResource, "c", "cleanup.policy", opSubtract, value("delete")); code != 0 {
		t.Errorf("subtract: %s", text)
	}
	c.Close()
	p.Close()
	stop()
	b, _ = testcluster.StartBroker(t, dir)
	c = testcluster.Client(t, b)
	r = describe(t, c, topicResource, "c", "cleanup.policy")
	if *r.Configs[0].Value != "compact" {
		t.Errorf("after a restart: %s", *r.Configs[0].Value)
	}
	if code, text := alter(t, c, topicResource, "c", "cleanup.policy", opDelete, nil); code != 0 {
		t.Errorf("delete: %s", text)
	}
	if r = describe(t, c, topicResource, "c", "cleanup.policy"); *r.Configs[0].Value != "delete" || r.Configs[0].Source != kmsg.ConfigSourceDefaultConfig {
		t.Errorf("after the deletion: %+v", r.Configs[0])
	}
}

// TestThrottledReplicasAreThoseOnThisBroker: the lists name partitions together with brokers.
func TestThrottledReplicasAreThoseOnThisBroker(t *testing.T) {
	b, _ := testcluster.StartBroker(t, t.TempDir())
	c := testcluster.Client(t, b)
	testcluster.CreateTopic(t, c, "t", 3)
	here, other := b.NodeID, b.NodeID+10
	for _, tc := range []struct {
		list string
		want [3]bool
	}{
		{fmt.Sprintf("0:%d,1:%d,2:%d", here, other, here), [3]bool{true, false, true}},
		{"*", [3]bool{true, true, true}},
		{"", [3]bool{}},
	} {
		for _, leads := range []bool{true, false} {
			name := "follower.replication.throttled.replicas"
			if leads {
				name = "leader.replication.throttled.replicas"
			}
			if code, text := alter(t, c, topicResource, "t", name, opSet, &tc.list); code != 0 {
				t.Fatalf("%s=%s: %s", name, tc.list, text)
			}
			for i, want := range tc.want {
				if got := b.Partitions.Get("t", int32(i)).Throttled(leads); got != want {
					t.Errorf("%s=%s: partition %d: %t", name, tc.list, i, got)
				}
			}
		}
	}
}

func TestAlterConfigsReplacesEverything(t *testing.T) {
	t.Parallel()
	b, _ := testcluster.StartBroker(t, t.TempDir())
	c := testcluster.Client(t, b)
	testcluster.CreateTopic(t, c, "c", 1, "retention.ms", "5", "segment.ms", "6")
	for _, validateOnly := range []bool{true, false} {
		req := kmsg.NewPtrAlterConfigsRequest()
		req.ValidateOnly = validateOnly
		q, e := kmsg.NewAlterConfigsRequestResource(), kmsg.NewAlterConfigsRequestResourceConfig()
		e.Name, e.Value = "retention.ms", kmsg.StringPtr("7")
		q.ResourceType, q.ResourceName, q.Configs = topicResource, "c", append(q.Configs, e)
		req.Resources = append(req.Resources, q)
		resp := testcluster.Ask(t, c, req)
		if resp.Resources[0].ErrorCode != 0 {
			t.Fatalf("%+v", resp)
		}
		got := b.Meta.Image().TopicConfig("c")
		if validateOnly && (len(got) != 2 || got["retention.ms"] != "5") || !validateOnly && (len(got) != 1 || got["retention.ms"] != "7") {
			t.Errorf("validate only %v: %v", validateOnly, got)
		}
	}
}

func TestBrokerConfigsChangeTopicsWithoutTheirOwn(t *testing.T) {
	t.Parallel()
	b, _ := testcluster.StartBroker(t, t.TempDir())
	c := testcluster.Client(t, b)
	testcluster.CreateTopic(t, c, "c", 1)
	if code, text := alter(t, c, brokerResource, "", "log.retention.ms", opSet, kmsg.StringPtr("1000")); code != 0 {
		t.Fatal(text)
	}
	if code, text := alter(t, c, brokerResource, "1", "log.retention.ms", opSet, kmsg.StringPtr("2000")); code != 0 {
		t.Fatal(text)
	}
	r := describe(t, c, topicResource, "c", "retention.ms")
	if *r.Configs[0].Value != "2000" || r.Configs[0].Source != kmsg.ConfigSourceDynamicBrokerConfig {
		t.Errorf("%+v", r.Configs[0])
	}
	if got := b.Partitions.Get("c", 0).Log().Config().RetentionMillis; got != 2000 {
		t.Errorf("the log has retention %d", got)
	}
	if r := describe(t, c, brokerResource, ""); len(r.Configs) != 1 || *r.Configs[0].Value != "1000" {
		t.Errorf("%+v", r.Configs)
	}
	own := describe(t, c, brokerResource, "1")
	if len(own.Configs) < 60 {
		t.Errorf("%d settings", len(own.Configs))
	}
	for _, tc := range []struct {
		name, key string
		op        kmsg.IncrementalAlterConfigOp
		want      error
	}{
		{"1", "listeners", opSet, kerr.InvalidRequest},
		{"1", "ssl.keystore.location", opSet, kerr.InvalidRequest},
		{"", "log.retention.hour", opSet, kerr.InvalidRequest},
		{"", "log.retention.ms", opAppend, kerr.InvalidConfig},
		{"", "log.cleanup.policy", opAppend, kerr.InvalidRequest},
		{"2", "log.retention.ms", opSet, kerr.InvalidRequest},
		{"x", "log.retention.ms", opSet, kerr.InvalidRequest},
	} {
		code, text := alter(t, c, brokerResource, tc.name, tc.key, tc.op, kmsg.StringPtr("1"))
		testcluster.WantCode(t, tc.name+" "+tc.key+": "+text, code, tc.want)
	}
	code, _ := alter(t, c, topicResource, "", "retention.ms", opSet, kmsg.StringPtr("1"))
	testcluster.WantCode(t, "topics without their own", code, kerr.InvalidRequest)
	code, _ = alter(t, c, kmsg.ConfigResourceTypeBrokerLogger, "2", "root", opSet, kmsg.StringPtr("DEBUG"))
	testcluster.WantCode(t, "another broker's loggers", code, kerr.InvalidRequest)
	testcluster.WantCode(t, "describe another broker", describe(t, c, brokerResource, "9").ErrorCode, kerr.InvalidRequest)
	testcluster.WantCode(t, "describe no topic", describe(t, c, topicResource, "none").ErrorCode, kerr.UnknownTopicOrPartition)
	testcluster.WantCode(t, "describe a bad name", describe(t, c, topicResource, "a b").ErrorCode, kerr.InvalidTopicException)
}

func TestCleanerSettingsChangeAtRunTime(t *testing.T) {
	t.Parallel()
	var cleaner func() engine.CleanerOptions
	b, _ := testcluster.StartBroker(t, t.TempDir(), func(o *broker.Options) {
		o.Config = testcluster.Config(t, "log.cleaner.threads", "2", "log.cleaner.io.max.bytes.per.second", "5e6")
		o.Hooks.Engine = func(o *engine.Options) { cleaner = o.Cleaner }
	})
	want := engine.CleanerOptions{Threads: 2, DedupeBytes: 128 << 20, BytesPerSecond: 5e6, Backoff: 15 * time.Second}
	if got := cleaner(); got != want {
		t.Errorf("%+v, want %+v", got, want)
	}
	c := testcluster.Client(t, b)
	for name, value := range map[string]string{
		"log.cleaner.threads": "3", "log.cleaner.dedupe.buffer.size": "2097152",
		"log.cleaner.io.max.bytes.per.second": "1.5", "log.cleaner.backoff.ms": "7",
	} {
		if code, text := alter(t, c, brokerResource, "", name, opSet, &value); code != 0 {
			t.Fatal(text)
		}
	}
	want = engine.CleanerOptions{Threads: 3, DedupeBytes: 2 << 20, BytesPerSecond: 1.5, Backoff: 7 * time.Millisecond}
	if got := cleaner(); got != want {
		t.Errorf("%+v, want %+v", got, want)
	}
}

func TestConfigVersions(t *testing.T) {
	t.Parallel()
	b, _ := testcluster.StartBroker(t, t.TempDir())
	testcluster.CreateTopic(t, testcluster.Client(t, b), "c", 1)
	for v := int16(1); v <= 4; v++ {
		r := describe(t, testcluster.PinnedClient(t, b, 32, v), topicResource, "c")
		if r.ErrorCode != 0 || len(r.Configs) < 30 || (r.Configs[0].Documentation != nil) != (v >= 3) {
			t.Errorf("DescribeConfigs %d: %d, %d settings", v, r.ErrorCode, len(r.Configs))
		}
	}
	for v := int16(0); v <= 1; v++ {
		if code, text := alter(t, testcluster.PinnedClient(t, b, 44, v), topicResource, "c", "retention.ms", opSet, kmsg.StringPtr("9")); code != 0 {
			t.Errorf("IncrementalAlterConfigs %d: %s", v, text)
		}
	}
	for v := int16(0); v <= 2; v++ {
		req := kmsg.NewPtrAlterConfigsRequest()
		q := kmsg.NewAlterConfigsRequestResource()
		q.ResourceType, q.ResourceName = topicResource, "c"
		req.Resources = append(req.Resources, q, q)
		resp := testcluster.Ask(t, testcluster.PinnedClient(t, b, 33, v), req)
		if len(resp.Resources) != 2 {
			t.Fatalf("AlterConfigs %d: %+v", v, resp)
		}
		testcluster.WantCode(t, "a resource twice", resp.Resources[0].ErrorCode, kerr.InvalidRequest)
	}
}

// What everybody may do without an authorizer: a bit for each of Kafka's AclOperations that the resource has.
const (
	topicAuthorizedOperations   int32 = 1<<3 | 1<<4 | 1<<5 | 1<<6 | 1<<7 | 1<<8 | 1<<10 | 1<<11
	clusterAuthorizedOperations int32 = 1<<5 | 1<<7 | 1<<8 | 1<<9 | 1<<10 | 1<<11 | 1<<12
	groupAuthorizedOperations   int32 = 1<<3 | 1<<6 | 1<<8 | 1<<10 | 1<<11
)

func TestDescribeCluster(t *testing.T) {
	t.Parallel()
	b, _ := testcluster.StartBroker(t, t.TempDir())
	for v := int16(0); v <= 2; v++ {
		req := kmsg.NewPtrDescribeClusterRequest()
		req.IncludeClusterAuthorizedOperations = true
		resp := testcluster.Ask(t, testcluster.PinnedClient(t, b, 60, v), req)
		if resp.ErrorCode != 0 || resp.ClusterID != b.Meta.Image().ClusterID || resp.ControllerID != 1 || len(resp.Brokers) != 1 ||
			resp.Brokers[0].NodeID != 1 || resp.ClusterAuthorizedOperations != clusterAuthorizedOperations {
			t.Errorf("version %d: %+v", v, resp)
		}
	}
	req := kmsg.NewPtrDescribeClusterRequest()
	req.EndpointType = testcluster.EndpointControllers
	resp := testcluster.Ask(t, testcluster.Client(t, b), req)
	testcluster.WantCode(t, "controllers", resp.ErrorCode, kerr.MismatchedEndpointType)
	const told = "The request was sent to an endpoint of type BROKER, but we wanted an endpoint of type CONTROLLER"
	if resp.ErrorMessage == nil || *resp.ErrorMessage != told {
		t.Errorf("the message for a request for controllers is %v, not Kafka's", resp.ErrorMessage)
	}
}

// Everything is allowed without an authorizer, and a client that asks is told so: without an answer the Java client has null.
func TestAuthorizedOperationsAreToldWhenAskedFor(t *testing.T) {
	t.Parallel()
	b, _ := testcluster.StartBroker(t, t.TempDir())
	c := testcluster.Client(t, b)
	testcluster.CreateTopic(t, c, "open", 1)
	commit := kadm.Offsets{}
	commit.AddOffset("open", 0, 0, -1)
	if err := kadm.NewClient(c).CommitAllOffsets(testcluster.Context(t), "readers", commit); err != nil {
		t.Fatal(err)
	}
	const notAsked = math.MinInt32
	for _, asked := range []bool{true, false} {
		cluster, topic, group := clusterAuthorizedOperations, topicAuthorizedOperations, groupAuthorizedOperations
		if !asked {
			cluster, topic, group = notAsked, notAsked, notAsked
		}
		metadata := kmsg.NewPtrMetadataRequest()
		metadata.IncludeClusterAuthorizedOperations, metadata.IncludeTopicAuthorizedOperations = asked, asked
		m := testcluster.Ask(t, testcluster.PinnedClient(t, b, 3, 10), metadata) // the last version with the cluster's
		if m.AuthorizedOperations != cluster || m.Topics[0].AuthorizedOperations != topic {
			t.Errorf("asked %v: cluster %d, topic %d; want %d, %d", asked, m.AuthorizedOperations, m.Topics[0].AuthorizedOperations, cluster, topic)
		}
		describe := kmsg.NewPtrDescribeGroupsRequest()
		describe.Groups, describe.IncludeAuthorizedOperations = []string{"readers"}, asked
		g := testcluster.Ask(t, c, describe)
		if got := g.Groups[0].AuthorizedOperations; got != group {
			t.Errorf("asked %v: group %d, want %d", asked, got, group)
		}
	}
}

func TestDescribeTopicPartitionsPages(t *testing.T) {
	t.Parallel()
	b, _ := testcluster.StartBroker(t, t.TempDir())
	c := testcluster.Client(t, b)
	for name, n := range map[string]int32{"a": 3, "b": 1, "c": 4} {
		testcluster.CreateTopic(t, c, name, n)
	}
	type page struct {
		topic     string
		partition int32
	}
	for limit := int32(1); limit <= 9; limit++ {
		var got []page
		req := kmsg.NewPtrDescribeTopicPartitionsRequest()
		req.ResponsePartitionLimit = limit
		for range 20 {
			resp := testcluster.Ask(t, c, req)
			n := 0
			for _, r := range resp.Topics {
				testcluster.WantCode(t, *r.Topic, r.ErrorCode, nil)
				for _, p := range r.Partitions {
					got = append(got, page{*r.Topic, p.Partition})
					n++
					if p.LeaderID != 1 || len(p.Replicas) != 1 || len(p.ISR) != 1 || p.EligibleLeaderReplicas == nil {
						t.Errorf("%+v", p)
					}
				}
			}
			if n > int(limit) {
				t.Errorf("%d partitions, limit %d", n, limit)
			}
			if resp.NextCursor == nil {
				break
			}
			cur := kmsg.NewDescribeTopicPartitionsRequestCursor()
			cur.Topic, cur.Partition = resp.NextCursor.Topic, resp.NextCursor.Partition
			req.Cursor = &cur
		}
		want := []page{{"a", 0}, {"a", 1}, {"a", 2}, {"b", 0}, {"c", 0}, {"c", 1}, {"c", 2}, {"c", 3}}
		if !slices.Equal(got, want) {
			t.Errorf("limit %d: %v", limit, got)
		}
	}
	req := kmsg.NewPtrDescribeTopicPartitionsRequest()
	for _, name := range []string{"none", "a b", "b", "b"} {
		q := kmsg.NewDescribeTopicPartitionsRequestTopic()
		q.Topic = name
		req.Topics = append(req.Topics, q)
	}
	resp := testcluster.Ask(t, c, req)
	if len(resp.Topics) != 3 {
		t.Fatalf("%+v", resp)
	}
	testcluster.WantCode(t, "a bad name", resp.Topics[0].ErrorCode, kerr.InvalidTopicException)
	testcluster.WantCode(t, "b", resp.Topics[1].ErrorCode, nil)
	testcluster.WantCode(t, "unknown", resp.Topics[2].ErrorCode, kerr.UnknownTopicOrPartition)
}

func TestDescribeLogDirsAndProducers(t *testing.T) {
	t.Parallel()
	b, _ := testcluster.StartBroker(t, t.TempDir())
	c := testcluster.Client(t, b)
	testcluster.CreateTopic(t, c, "c", 2)
	testcluster.ProduceN(t, testcluster.Client(t, b, kgo.DefaultProduceTopic("c")), "c", 0, 100)
	for v := int16(1); v <= 4; v++ {
		resp := testcluster.Ask(t, testcluster.PinnedClient(t, b, 35, v), kmsg.NewPtrDescribeLogDirsRequest())
		if len(resp.Dirs) != 1 {
			t.Fatalf("version %d: %+v", v, resp)
		}
		d := resp.Dirs[0]
		var size int64
		for _, r := range d.Topics {
			for _, p := range r.Partitions {
				size += p.Size
			}
		}
		if d.ErrorCode != 0 || size == 0 || v >= 4 && (d.TotalBytes <= 0 || d.UsableBytes <= 0) || !strings.HasPrefix(d.Dir, "/") {
			t.Errorf("version %d: %d bytes, %+v", v, size, d)
		}
	}
	one := kmsg.NewPtrDescribeLogDirsRequest()
	q := kmsg.NewDescribeLogDirsRequestTopic()
	q.Topic, q.Partitions = "c", []int32{1, 9}
	one.Topics = append(one.Topics, q)
	resp := testcluster.Ask(t, c, one)
	if len(resp.Dirs[0].Topics) != 1 || len(resp.Dirs[0].Topics[0].Partitions) != 1 {
		t.Errorf("one partition: %+v", resp)
	}

	req := kmsg.NewPtrDescribeProducersRequest()
	pq := kmsg.NewDescribeProducersRequestTopic()
	pq.Topic, pq.Partitions = "c", []int32{0, 1, 2}
	req.Topics = append(req.Topics, pq)
	producers := testcluster.Ask(t, c, req)
	found := 0
	for _, p := range producers.Topics[0].Partitions[:2] {
		testcluster.WantCode(t, "producers", p.ErrorCode, nil)
		for _, a := range p.ActiveProducers {
			if a.LastSequence >= 0 && a.CurrentTxnStartOffset == -1 {
				found++
			}
		}
	}
	if found == 0 {
		t.Error("no producer is remembered")
	}
	testcluster.WantCode(t, "no partition", producers.Topics[0].Partitions[2].ErrorCode, kerr.UnknownTopicOrPartition)
}

// kafka-reassign-partitions.sh saves where the replicas are for a rollback, and asks for just that then.
func TestReplicasAreInTheOneLogDir(t *testing.T) {
	t.Parallel()
	b, _ := testcluster.StartBroker(t, t.TempDir())
	c := testcluster.Client(t, b)
	testcluster.CreateTopic(t, c, "c", 1)
	req := kmsg.NewPtrAlterReplicaLogDirsRequest()
	for _, dir := range []string{b.LogDir(), "/elsewhere"} {
		req.Dirs = append(req.Dirs, kmsg.AlterReplicaLogDirsRequestDir{Dir: dir, Topics: []kmsg.AlterReplicaLogDirsRequestDirTopic{{Topic: "c", Partitions: []int32{0, 1}}}})
	}
	resp := testcluster.Ask(t, c, req)
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 4 {
		t.Fatalf("%+v, want the topic once, as in Kafka", resp.Topics)
	}
	here, elsewhere := resp.Topics[0].Partitions[:2], resp.Topics[0].Partitions[2:]
	testcluster.WantCode(t, "where it is", here[0].ErrorCode, nil)
	testcluster.WantCode(t, "no partition", here[1].ErrorCode, kerr.UnknownTopicOrPartition)
	testcluster.WantCode(t, "elsewhere", elsewhere[0].ErrorCode, kerr.LogDirNotFound)
	testcluster.WantCode(t, "no partition elsewhere", elsewhere[1].ErrorCode, kerr.LogDirNotFound)
}

func TestListConfigResources(t *testing.T) {
	t.Parallel()
	b, _ := testcluster.StartBroker(t, t.TempDir())
	c := testcluster.Client(t, b)
	testcluster.CreateTopic(t, c, "c", 1)
	names := func(types ...int8) []string {
		t.Helper()
		req := kmsg.NewPtrListConfigResourcesRequest()
		req.ResourceTypes = types
		resp := testcluster.Ask(t, c, req)
		if resp.ErrorCode != 0 {
			t.Fatalf("%+v", resp)
		}
		var all []string
		for _, r := range resp.ConfigResources {
			all = append(all, r.Name)
		}
		return all
	}
	if got := names(); !slices.Equal(got, []string{"c", "1", "1"}) { // the broker's settings and its loggers
		t.Errorf("all: %v", got)
	}
	if got := names(int8(kmsg.ConfigResourceTypeBrokerLogger)); !slices.Equal(got, []string{"1"}) {
		t.Errorf("loggers: %v", got)
	}
	if got := names(int8(topicResource)); !slices.Equal(got, []string{"c"}) {
		t.Errorf("topics: %v", got)
	}
	if got := names(int8(kmsg.ConfigResourceTypeClientMetrics)); len(got) != 0 {
		t.Errorf("client metrics: %v", got)
	}
	req := kmsg.NewPtrListConfigResourcesRequest()
	req.ResourceTypes = []int8{99}
	resp := testcluster.Ask(t, c, req)
	testcluster.WantCode(t, "unknown type", resp.ErrorCode, kerr.UnsupportedVersion)
	old := testcluster.Ask(t, testcluster.PinnedClient(t, b, 74, 0), kmsg.NewPtrListConfigResourcesRequest())
	if old.ErrorCode != 0 || len(old.ConfigResources) != 0 {
		t.Errorf("version 0: %+v", old)
	}
}

func TestNoReassignmentIsUnderWay(t *testing.T) {
	t.Parallel()
	b, _ := testcluster.StartBroker(t, t.TempDir())
	resp := testcluster.Ask(t, testcluster.Client(t, b), kmsg.NewPtrListPartitionReassignmentsRequest())
	if resp.ErrorCode != 0 || len(resp.Topics) != 0 {
		t.Errorf("%+v", resp)
	}
}

func TestAdvertisedNumbersOfReplicasAndPartitionsHold(t *testing.T) {
	t.Parallel()
	b, _ := testcluster.StartBroker(t, t.TempDir())
	c := testcluster.Client(t, b)
	const n = 300
	req := testcluster.CreateRequest()
	for i := range n {
		req.Topics = append(req.Topics, testcluster.NewTopic("many"+strings.Repeat("x", i%7)+"-"+string(rune('a'+i%26))+strings.Repeat("y", i/26), 2, 1))
	}
	resp := testcluster.Ask(t, c, req)
	for _, r := range resp.Topics {
		testcluster.WantCode(t, r.Topic, r.ErrorCode, nil)
	}
	if got := b.Meta.Image().TopicCount(); got != n {
		t.Errorf("%d topics, not %d", got, n)
	}
}

// The smallest commits take a hundred offsets, and a consumer may have thousands of partitions.
func TestManyOffsetsFitSmallCommits(t *testing.T) {
	t.Parallel()
	b, _ := testcluster.StartBroker(t, t.TempDir(), func(o *broker.Options) {
		o.Config = testcluster.Config(t, "millrace.commit.max.bytes", "16384", "message.max.bytes", "12288")
	})
	adm := kadm.NewClient(testcluster.Client(t, b))
	if _, err := adm.CreateTopics(testcluster.Context(t), 1000, 1, nil, "wide"); err != nil {
		t.Fatal(err)
	}
	var offsets kadm.Offsets
	for p := range int32(1000) {
		offsets.Add(kadm.Offset{Topic: "wide", Partition: p, At: 1, LeaderEpoch: -1})
	}
	if err := adm.CommitAllOffsets(testcluster.Context(t), "g", offsets); err != nil {
		t.Error(err)
	}
}

// Some clients put their defaults in front of what the user gave.
func TestOfASettingNamedTwiceTheLastOneCounts(t *testing.T) {
	t.Parallel()
	b, _ := testcluster.StartBroker(t, t.TempDir())
	q := testcluster.NewTopic("t", 1, 1, "retention.ms", "1000", "segment.ms", "5000", "retention.ms", "2000")
	r := testcluster.Ask(t, testcluster.Client(t, b), testcluster.CreateRequest(q)).Topics[0]
	if r.ErrorCode != 0 {
		t.Fatalf("refused: %v", kerr.ErrorForCode(r.ErrorCode))
	}
	want := map[string]string{"retention.ms": "2000", "segment.ms": "5000"}
	for _, c := range r.Configs {
		if v, ok := want[c.Name]; ok && *c.Value == v {
			delete(want, c.Name)
		}
	}
	if len(want) > 0 {
		t.Errorf("the topic does not have %v", want)
	}
}
