package broker

import (
	"strings"
	"testing"

	"millrace/broker/acl"
	"millrace/broker/errcode"
	"millrace/broker/group/topology"
	"millrace/broker/topicname"
	"millrace/raft"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// counter is a member of an application that counts what is in the test's topic. Its internal topic has a setting.
func (a *apiCaller) counter(setting, value string) (join *kmsg.StreamsGroupHeartbeatRequest, changelog string) {
	a.t.Helper()
	join = a.valid(int16(kmsg.StreamsGroupHeartbeat), 0).(*kmsg.StreamsGroupHeartbeatRequest)
	t, c := kmsg.NewTopicInfo(), kmsg.NewTopicInfoConfig()
	c.Key, c.Value = setting, value
	t.Topic, t.Configs = join.Group+"-counts-changelog", append(t.Configs, c)
	join.Topology.Subtopologies[0].StateChangelogTopics = append(join.Topology.Subtopologies[0].StateChangelogTopics, t)
	return join, t.Topic
}

// missing returns what the answer to a heartbeat says of missing internal topics.
func (a *apiCaller) missing(req *kmsg.StreamsGroupHeartbeatRequest) string {
	a.t.Helper()
	r := a.call(req).(*kmsg.StreamsGroupHeartbeatResponse)
	if r.ErrorCode != errcode.None {
		a.t.Fatalf("%+v", r)
	}
	for _, s := range r.Status {
		if s.StatusCode == topology.MissingInternalTopics {
			return s.StatusDetail
		}
	}
	return ""
}

func TestStreamsGroupsBeginWithTheirMetadataLevel(t *testing.T) {
	dir := t.TempDir()
	unpack(t, "testdata/format-1.tgz", dir)
	b, _ := startBroker(t, dir)
	a := &apiCaller{t: t, b: b, conn: dialRaw(t, b)}
	offered := func() (apis, version int) {
		hello := kmsg.NewPtrApiVersionsRequest()
		hello.Version, hello.ClientSoftwareName, hello.ClientSoftwareVersion = 3, "apache-kafka-java", "4.3.1"
		r := a.call(hello).(*kmsg.ApiVersionsResponse)
		for _, k := range r.ApiKeys {
			if k.ApiKey == int16(kmsg.StreamsGroupHeartbeat) || k.ApiKey == int16(kmsg.StreamsGroupDescribe) {
				apis++
			}
		}
		for _, f := range r.FinalizedFeatures {
			if f.Name == "streams.version" {
				version = int(f.MaxVersionLevel)
			}
		}
		return apis, version
	}
	if apis, version := offered(); apis != 0 || version != 0 {
		t.Errorf("before: %d APIs, streams.version %d", apis, version)
	}
	if err := b.view.Propose(testContext(t), raft.FinalizeLevel{Level: raft.StreamsGroupsLevel}); err != nil {
		t.Fatal(err)
	}
	if apis, version := offered(); apis != 2 || version != 1 {
		t.Errorf("after: %d APIs, streams.version %d", apis, version)
	}
}

func TestInternalTopicsAreCreatedWithTheRightsOfTheirMembers(t *testing.T) {
	a := newAPICaller(t, authorized(t, "allow.everyone.if.no.acl.found", "true", "group.streams.initial.rebalance.delay.ms", "0"))
	join, changelog := a.counter("cleanup.policy", "compact")
	reads := []right{{acl.Read, acl.Group}, {acl.Describe, acl.Topic}}
	impose(a.b, grant(allowed, reads[0].op, reads[0].kind), grant(allowed, reads[1].op, reads[1].kind))
	if s := a.missing(join); !strings.HasSuffix(s, "; Unauthorized to CREATE on topics "+changelog+".") {
		t.Fatalf("%q", s)
	}
	for _, create := range []right{{acl.Create, acl.Topic}, {acl.Create, acl.Cluster}} {
		impose(a.b, grant(allowed, reads[0].op, reads[0].kind), grant(allowed, reads[1].op, reads[1].kind), grant(allowed, create.op, create.kind))
		eventually(t, "the topic is there", func() bool { return a.missing(join) == "" })
		made := a.b.meta.Image().Topic(changelog)
		if source := a.b.meta.Image().Topic(apisTopic); made.Partitions.Len() != source.Partitions.Len() || a.b.meta.Image().TopicConfig(changelog)["cleanup.policy"] != "compact" {
			t.Errorf("%+v", made)
		}
		join, changelog = a.counter("cleanup.policy", "compact")
	}
}

func TestMembersAreToldWhyATopicCannotBeCreated(t *testing.T) {
	a := newAPICaller(t)
	join, changelog := a.counter("cleanup.policy", "nonsense")
	eventually(t, "the reason", func() bool {
		s := a.missing(join)
		return strings.Contains(s, "; Creation failed: "+changelog+" (") && strings.Contains(s, "nonsense")
	})
}

func TestTopicsOfAnApplicationNeedNames(t *testing.T) {
	a := newAPICaller(t)
	for topic, want := range map[string]string{
		topicname.Offsets: "Use of Kafka internal topics __consumer_offsets in a Kafka Streams topology is prohibited.",
		"a b":             "Topic names a b are not valid topic names.",
	} {
		join := a.valid(int16(kmsg.StreamsGroupHeartbeat), 0).(*kmsg.StreamsGroupHeartbeatRequest)
		join.Topology.Subtopologies[0].RepartitionSinkTopics = []string{topic}
		if r := a.call(join).(*kmsg.StreamsGroupHeartbeatResponse); r.ErrorCode != errcode.StreamsInvalidTopology || *r.ErrorMessage != want {
			t.Errorf("%+v", r)
		}
	}
}
