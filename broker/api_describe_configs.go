package broker

import (
	"context"
	"strconv"

	"millrace/broker/config"
	"millrace/broker/errcode"
	"millrace/raft"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// DescribeConfigs, versions 1-4 (1: sources and synonyms; 3: types and documentation). The broker name "" means the
// cluster-wide dynamic settings.
func (b *Broker) describeConfigs(_ context.Context, rc *requestContext, req *kmsg.DescribeConfigsRequest) *kmsg.DescribeConfigsResponse {
	resp := kmsg.NewPtrDescribeConfigsResponse()
	img := b.meta.Image()
	resources := eachOnce(req.Resources)
	for i := range resources {
		q := &resources[i]
		r := kmsg.NewDescribeConfigsResponseResource()
		r.ResourceType, r.ResourceName = q.ResourceType, q.ResourceName
		var entries []config.Entry
		err := b.configFault(rc, toDescribeConfigs, q.ResourceType, q.ResourceName)
		if err == nil {
			entries, err = b.describeResource(img, q)
		}
		r.ErrorCode, r.ErrorMessage = answer(err)
		r.Configs = make([]kmsg.DescribeConfigsResponseResourceConfig, 0, len(entries))
		for i := range entries {
			r.Configs = append(r.Configs, describedEntry(&entries[i], req))
		}
		resp.Resources = append(resp.Resources, r)
	}
	return resp
}

// eachOnce merges repeated entries for one resource, for the reason given at seenSet.
func eachOnce(asked []kmsg.DescribeConfigsRequestResource) []kmsg.DescribeConfigsRequestResource {
	type resource struct {
		kind kmsg.ConfigResourceType
		name string
	}
	at := map[resource]int{}
	each := asked[:0]
	for _, q := range asked {
		r := resource{q.ResourceType, q.ResourceName}
		i, again := at[r]
		switch {
		case !again:
			at[r] = len(each)
			each = append(each, q)
		case len(q.ConfigNames) == 0: // all settings
			each[i].ConfigNames = nil
		case len(each[i].ConfigNames) > 0:
			each[i].ConfigNames = append(each[i].ConfigNames, q.ConfigNames...)
		}
	}
	return each
}

func (b *Broker) describeResource(img *raft.Image, q *kmsg.DescribeConfigsRequestResource) ([]config.Entry, error) {
	names := q.ConfigNames
	if len(names) == 0 {
		names = nil // old clients send an empty list for all settings
	}
	switch q.ResourceType {
	case kmsg.ConfigResourceTypeTopic:
		if f := topicNameFault(q.ResourceName); f != nil {
			return nil, f
		}
		if img.Topic(q.ResourceName) == nil {
			return nil, faultf(errcode.UnknownTopicOrPartition, "This server does not host this topic-partition.")
		}
		return b.conf.DescribeTopic(img.TopicConfig(q.ResourceName), names), nil
	case kmsg.ConfigResourceTypeBroker:
		if q.ResourceName == "" {
			return config.DescribeDynamic(img.ClusterConfig(), config.DynamicDefaultBroker, names), nil
		}
		if f := b.ownBrokerFault(q.ResourceName); f != nil {
			return nil, f
		}
		return b.conf.DescribeBroker(names), nil
	case kmsg.ConfigResourceTypeBrokerLogger:
		if f := b.ownBrokerFault(q.ResourceName); f != nil {
			return nil, f
		}
		return b.opts.logLevel.describe(names), nil
	case kmsg.ConfigResourceTypeClientMetrics:
		if err := subscriptionNameFault(q.ResourceName); err != nil {
			return nil, err
		}
		return config.DescribeClientMetrics(img.Config(raft.ConfigResource{Type: raft.ConfigClient, Name: q.ResourceName}), names), nil
	case kmsg.ConfigResourceTypeGroupConfig:
		if err := groupNameFault(q.ResourceName); err != nil {
			return nil, err
		}
		return b.conf.DescribeGroup(img.Config(raft.ConfigResource{Type: raft.ConfigGroup, Name: q.ResourceName}), names), nil
	default:
		return nil, resourceTypeFault(q.ResourceType)
	}
}

// configFault returns an error if the client has no right on the settings of a resource. Those of brokers need a right on
// the cluster.
func (b *Broker) configFault(rc *requestContext, op kmsg.ACLOperation, kind kmsg.ConfigResourceType, name string) error {
	of := theCluster
	switch kind {
	case kmsg.ConfigResourceTypeTopic:
		of = aTopic
	case kmsg.ConfigResourceTypeGroupConfig:
		of = aGroup
	default:
		name = clusterName
	}
	if !b.may(rc, op, of, name) {
		return errDenied(of)
	}
	return nil
}

// ownBrokerFault returns an error if a broker resource is not this broker.
func (b *Broker) ownBrokerFault(name string) *fault {
	if id, err := strconv.ParseInt(name, 10, 32); err != nil || int32(id) != b.nodeID {
		return faultf(errcode.InvalidRequest, "Unexpected broker id, expected %d or empty string, but received %.60s", b.nodeID, name)
	}
	return nil
}

func resourceTypeFault(t kmsg.ConfigResourceType) *fault {
	return faultf(errcode.InvalidRequest, "Unsupported resource type: %v. Supported are topics, brokers, broker loggers, groups and client metrics subscriptions.", t)
}

// describedEntry converts a setting for the answer.
func describedEntry(e *config.Entry, req *kmsg.DescribeConfigsRequest) kmsg.DescribeConfigsResponseResourceConfig {
	c := kmsg.NewDescribeConfigsResponseResourceConfig()
	c.Name, c.Value, c.ReadOnly = e.Name, e.Value, e.ReadOnly
	c.Source, c.IsDefault = kmsg.ConfigSource(e.Source), e.Source == config.Default
	c.ConfigType, c.IsSensitive = kmsg.ConfigType(e.Type), e.Sensitive
	if req.IncludeSynonyms {
		for _, s := range e.Synonyms {
			cs := kmsg.NewDescribeConfigsResponseResourceConfigConfigSynonym()
			cs.Name, cs.Value, cs.Source = s.Name, s.Value, kmsg.ConfigSource(s.Source)
			c.ConfigSynonyms = append(c.ConfigSynonyms, cs)
		}
	}
	if req.IncludeDocumentation {
		c.Documentation = kmsg.StringPtr(e.Doc)
	}
	return c
}
