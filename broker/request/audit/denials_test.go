package audit

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"millrace/broker/protocol/errcode"
	"millrace/internal/testkit/must"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// refuse records a request that lacks ALTER on the cluster.
func refuse(trail *Trail, who Actor, req kmsg.Request) {
	d := trail.NewDenials(who, req)
	d.Add(Cluster, "needs ALTER")
	d.Refused(req)
}

func grant(topicName string) *kmsg.CreateACLsRequest {
	return &kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{{ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: topicName}}}
}

func summaries(lines []Line) (all []string) {
	for _, l := range lines {
		all = append(all, fmt.Sprint(l.Resource, " ", l.Error, " ", string(l.Detail)))
	}
	return all
}

func TestDeniedItemsGetTheirOwnPermissionAndDetails(t *testing.T) {
	p := newPlace(t)
	trail, done := p.open()
	req, resp := new(kmsg.AlterConfigsRequest), new(kmsg.AlterConfigsResponse)
	add := func(kind kmsg.ConfigResourceType, name, setting string, code int16) {
		configs := []kmsg.AlterConfigsRequestResourceConfig{{Name: setting, Value: new("7")}}
		req.Resources = append(req.Resources, kmsg.AlterConfigsRequestResource{ResourceType: kind, ResourceName: name, Configs: configs})
		resp.Resources = append(resp.Resources, kmsg.AlterConfigsResponseResource{ResourceType: kind, ResourceName: name, ErrorCode: code})
	}
	add(kmsg.ConfigResourceTypeTopic, "mine", "retention.ms", errcode.None)
	add(kmsg.ConfigResourceTypeTopic, "theirs", "retention.ms", errcode.TopicAuthorizationFailed)
	add(kmsg.ConfigResourceTypeBroker, "2", "ssl.key.password", errcode.ClusterAuthorizationFailed)
	d, r := trail.NewDenials(alice, req), must.Get(trail.BeginRequest(alice, req))
	for _, resource := range []string{"Topic:theirs", Cluster, "Group:other"} {
		d.Add(resource, "needs ALTER_CONFIGS")
	}
	r.Settle(resp)
	r.EndWith(d)
	done()
	if got := summaries(p.lines("AlterConfigs")); !slices.Equal(got, []string{
		`Topic:theirs needs ALTER_CONFIGS {"set":{"retention.ms":"7"}}`,
		`Cluster:kafka-cluster needs ALTER_CONFIGS {"set":{"ssl.key.password":"[hidden]"},"target":"Broker:2"}`,
		`Group:other needs ALTER_CONFIGS `,
		`Topic:mine  {"set":{"retention.ms":"7"}}`,
	}) {
		t.Errorf("%q", got)
	}
}

func TestFloodsHideNoOtherAttempts(t *testing.T) {
	p := newPlace(t)
	trail, done := p.open()
	const flood = 3000
	bob := Actor{Principal: "User:bob"}
	for i := range flood {
		trail.Denied(bob, "Fetch", fmt.Sprint("Topic:", i), "needs READ")
		refuse(trail, bob, grant("same"))
		who := alice
		who.Client = fmt.Sprint(i % 2)
		refuse(trail, who, grant(fmt.Sprint(i%1000)))
	}
	refuse(trail, bob, grant("salaries"))
	done()
	lines := p.lines("CreateACLs")
	if n := events(lines); n != 2*flood+1 || len(lines) > 2*clientShare+20 {
		t.Errorf("%d lines for %d events", len(lines), n)
	}
	if !slices.ContainsFunc(lines, func(l Line) bool { return l.Actor == bob && strings.Contains(string(l.Detail), "Topic:salaries") }) {
		t.Error("the last attempt has no line")
	}
	nameless := slices.DeleteFunc(lines, func(l Line) bool { return l.Resource != Any })
	if len(nameless) != 1 || nameless[0].Principal != alice.Principal || nameless[0].Distinct != 1000-clientShare {
		t.Errorf("the counts without names are %+v", nameless)
	}
}

func TestLargeDeniedRequestsAreBoundedAndStayDifferent(t *testing.T) {
	p := newPlace(t)
	trail, done := p.open()
	for last := range int32(2) {
		moved := kmsg.AlterPartitionAssignmentsRequestTopicPartition{Replicas: append(slices.Repeat([]int32{1_000_000}, 1000), last)}
		refuse(trail, alice, &kmsg.AlterPartitionAssignmentsRequest{Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{
			{Topic: "t", Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{moved}},
		}})
	}
	refuse(trail, alice, &kmsg.ElectLeadersRequest{Topics: []kmsg.ElectLeadersRequestTopic{{Topic: "t", Partitions: make([]int32, 1_000_000)}}})
	done()
	var digests []string
	for _, l := range p.lines("AlterPartitionAssignments") {
		var detail struct{ Cut, SHA256, Target string }
		must.OK(t, json.Unmarshal(l.Detail, &detail))
		if !strings.HasPrefix(detail.Cut, `{"partition":0,"replicas":[1000000,`) || detail.Target != "Topic:t" {
			t.Errorf("%s", l.Detail)
		}
		digests = append(digests, detail.SHA256)
	}
	if len(digests) != 2 || digests[0] == digests[1] {
		t.Errorf("the digests are %q", digests)
	}
	elections := p.lines("ElectLeaders")
	if want := fmt.Sprintf(`{"omitted":%d,"target":"*"}`, 1_000_001-entriesMax); string(elections[0].Detail) != want || events(elections) != entriesMax {
		t.Errorf("%d events, beginning with %s", events(elections), elections[0].Detail)
	}
	if size := must.Get(os.Stat(p.file)).Size(); size > 16<<10 {
		t.Errorf("the trail has %d bytes", size)
	}
}
