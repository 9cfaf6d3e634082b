package e2e

import (
	"strings"
	"testing"

	"millrace/broker/request/view"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A few bytes more in a request, a hundred times, must not be a hundred answers more: a request of a megabyte would
// take gigabytes.
func TestWhatIsNamedAgainIsAnsweredOnce(t *testing.T) {
	const again = 100
	a := testcluster.NewCaller(t)
	testcluster.CreateTopic(t, testcluster.Client(t, a.Broker), "wide", 200)
	group, _, _ := a.Member()
	offsets := a.Fresh("group")
	commit := kmsg.NewPtrOffsetCommitRequest()
	commit.Version, commit.Group, commit.Generation = 8, offsets, -1
	ct, cp := kmsg.NewOffsetCommitRequestTopic(), kmsg.NewOffsetCommitRequestTopicPartition()
	ct.Topic, cp.Offset, cp.Metadata = testcluster.CallerTopic, 5, kmsg.StringPtr(strings.Repeat("m", 4000))
	ct.Partitions = append(ct.Partitions, cp)
	commit.Topics = append(commit.Topics, ct)
	a.Call(commit)

	for name, request := range map[string]func(n int) kmsg.Request{
		"Metadata": func(n int) kmsg.Request {
			r := kmsg.NewPtrMetadataRequest()
			r.Version = 12
			for range n {
				rt := kmsg.NewMetadataRequestTopic()
				rt.Topic = kmsg.StringPtr("wide")
				r.Topics = append(r.Topics, rt)
			}
			return r
		},
		"Metadata by id": func(n int) kmsg.Request {
			r := kmsg.NewPtrMetadataRequest()
			r.Version = 12
			for range n {
				rt := kmsg.NewMetadataRequestTopic()
				rt.TopicID = a.Broker.Meta.Image().Topic("wide").ID
				r.Topics = append(r.Topics, rt)
			}
			return r
		},
		"DescribeConfigs": func(n int) kmsg.Request {
			r := kmsg.NewPtrDescribeConfigsRequest()
			r.Version, r.IncludeDocumentation = 4, true
			for range n {
				rr := kmsg.NewDescribeConfigsRequestResource()
				rr.ResourceType, rr.ResourceName = kmsg.ConfigResourceTypeTopic, testcluster.CallerTopic
				r.Resources = append(r.Resources, rr)
			}
			return r
		},
		"DescribeGroups": func(n int) kmsg.Request {
			r := kmsg.NewPtrDescribeGroupsRequest()
			r.Version = 5
			for range n {
				r.Groups = append(r.Groups, group)
			}
			return r
		},
		"DescribeProducers": func(n int) kmsg.Request {
			r := kmsg.NewPtrDescribeProducersRequest()
			rt := kmsg.NewDescribeProducersRequestTopic()
			rt.Topic, rt.Partitions = testcluster.CallerTopic, make([]int32, n)
			r.Topics = append(r.Topics, rt)
			return r
		},
		"OffsetFetch of one group": func(n int) kmsg.Request {
			r := kmsg.NewPtrOffsetFetchRequest()
			r.Version, r.Group = 7, offsets
			rt := kmsg.NewOffsetFetchRequestTopic()
			rt.Topic, rt.Partitions = testcluster.CallerTopic, make([]int32, n)
			r.Topics = append(r.Topics, rt)
			return r
		},
		"OffsetFetch of all": func(n int) kmsg.Request {
			r := kmsg.NewPtrOffsetFetchRequest()
			r.Version = 9
			for range n {
				rg := kmsg.NewOffsetFetchRequestGroup()
				rg.Group = offsets
				r.Groups = append(r.Groups, rg)
			}
			return r
		},
		"OffsetFetch of partitions": func(n int) kmsg.Request {
			r := kmsg.NewPtrOffsetFetchRequest()
			r.Version = 9
			rg, rt := kmsg.NewOffsetFetchRequestGroup(), kmsg.NewOffsetFetchRequestGroupTopic()
			rt.Topic, rt.Partitions = testcluster.CallerTopic, make([]int32, n)
			rg.Group, rg.Topics = offsets, append(rg.Topics, rt)
			r.Groups = append(r.Groups, rg)
			return r
		},
	} {
		one, many := len(a.Call(request(1)).AppendTo(nil)), len(a.Call(request(again)).AppendTo(nil))
		if one < 50 || many != one {
			t.Errorf("%s: asked once: %d bytes, asked %d times: %d", name, one, again, many)
		}
	}
}

// Clients keep the last answer about a group: that it is not there would deny that it was deleted.
func TestGroupThatIsNamedTwiceIsDeleted(t *testing.T) {
	t.Parallel()
	a := testcluster.NewCaller(t)
	name := a.Group()
	req := kmsg.NewPtrDeleteGroupsRequest()
	req.Version, req.Groups = 2, []string{name, name}
	if r := a.Call(req).(*kmsg.DeleteGroupsResponse); len(r.Groups) != 1 || r.Groups[0].ErrorCode != 0 {
		t.Errorf("%+v", r.Groups)
	}
}

// What a request asks of one resource in two places is all answered.
func TestSettingsOfOneResourceAskedInTwoPlaces(t *testing.T) {
	t.Parallel()
	a := testcluster.NewCaller(t)
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Version = 4
	for _, name := range []string{"retention.ms", "segment.ms"} {
		rr := kmsg.NewDescribeConfigsRequestResource()
		rr.ResourceType, rr.ResourceName, rr.ConfigNames = kmsg.ConfigResourceTypeTopic, testcluster.CallerTopic, []string{name}
		req.Resources = append(req.Resources, rr)
	}
	r := a.Call(req).(*kmsg.DescribeConfigsResponse)
	if len(r.Resources) != 1 || len(r.Resources[0].Configs) != 2 {
		t.Errorf("%+v", r.Resources)
	}
}

// A topic of thousands of partitions is thirty bytes of a request.
func TestPartitionsOfAllNewTopicsOfARequestAreBounded(t *testing.T) {
	t.Parallel()
	a := testcluster.NewCaller(t)
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Version, req.TimeoutMillis, req.ValidateOnly = 7, 10_000, true
	for _, name := range []string{"a", "b", "c", "d"} {
		rt := kmsg.NewCreateTopicsRequestTopic()
		rt.Topic, rt.NumPartitions, rt.ReplicationFactor = name, view.ProposalPartitionsMax/2, 1
		req.Topics = append(req.Topics, rt)
	}
	var codes []int16
	for _, rt := range a.Call(req).(*kmsg.CreateTopicsResponse).Topics {
		codes = append(codes, rt.ErrorCode)
	}
	if len(codes) != 4 || codes[0] != 0 || codes[1] != 0 || codes[2] != kerr.InvalidPartitions.Code || codes[3] != kerr.InvalidPartitions.Code {
		t.Errorf("%v", codes)
	}
}
