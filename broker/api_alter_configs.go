package broker

import (
	"context"
	"errors"
	"slices"

	"millrace/broker/config"
	"millrace/broker/errcode"
	"millrace/broker/logging"
	"millrace/raft"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// AlterConfigs, versions 0-2: replaces all dynamic settings of a resource. Only old clients use it; its successor is
// IncrementalAlterConfigs.
func (b *Broker) alterConfigs(ctx context.Context, rc *requestContext, req *kmsg.AlterConfigsRequest) *kmsg.AlterConfigsResponse {
	ctx, cancel := adminDeadline(ctx, 0)
	defer cancel()
	resp := kmsg.NewPtrAlterConfigsResponse()
	list := make([]alteration, len(req.Resources))
	for i := range req.Resources {
		q := &req.Resources[i]
		a := alteration{kind: q.ResourceType, name: q.ResourceName, replace: true}
		for j := range q.Configs {
			a.ops = append(a.ops, config.Alteration{Name: q.Configs[j].Name, Op: config.OpSet, Value: q.Configs[j].Value})
		}
		list[i] = a
	}
	b.alterResources(ctx, rc, list, req.ValidateOnly)
	for i := range list {
		r := kmsg.NewAlterConfigsResponseResource()
		r.ResourceType, r.ResourceName = list[i].kind, list[i].name
		r.ErrorCode, r.ErrorMessage = answer(list[i].err)
		resp.Resources = append(resp.Resources, r)
	}
	return resp
}

// IncrementalAlterConfigs, versions 0-1: sets and removes single settings, appends to and subtracts from lists. The
// alterations of one resource take effect together or not at all.
func (b *Broker) incrementalAlterConfigs(ctx context.Context, rc *requestContext, req *kmsg.IncrementalAlterConfigsRequest) *kmsg.IncrementalAlterConfigsResponse {
	ctx, cancel := adminDeadline(ctx, 0)
	defer cancel()
	resp := kmsg.NewPtrIncrementalAlterConfigsResponse()
	list := make([]alteration, len(req.Resources))
	for i := range req.Resources {
		q := &req.Resources[i]
		a := alteration{kind: q.ResourceType, name: q.ResourceName}
		for j := range q.Configs {
			c := &q.Configs[j]
			a.ops = append(a.ops, config.Alteration{Name: c.Name, Op: config.Op(c.Op), Value: c.Value})
		}
		list[i] = a
	}
	b.alterResources(ctx, rc, list, req.ValidateOnly)
	for i := range list {
		r := kmsg.NewIncrementalAlterConfigsResponseResource()
		r.ResourceType, r.ResourceName = list[i].kind, list[i].name
		r.ErrorCode, r.ErrorMessage = answer(list[i].err)
		resp.Resources = append(resp.Resources, r)
	}
	return resp
}

// alteration is the change of one resource in a request, and its outcome.
type alteration struct {
	kind    kmsg.ConfigResourceType
	name    string
	replace bool
	ops     []config.Alteration
	err     error
}

// settings describes the alteration for the log.
func (a *alteration) settings() string {
	var all []string
	for _, o := range a.ops {
		all = append(all, o.String())
	}
	return logging.List(all)
}

// alterResources checks and changes each resource.
func (b *Broker) alterResources(ctx context.Context, rc *requestContext, list []alteration, validateOnly bool) {
	type resource struct {
		kind kmsg.ConfigResourceType
		name string
	}
	seen := map[resource]int{}
	for i := range list {
		seen[resource{list[i].kind, list[i].name}]++
	}
	for i := range list {
		a := &list[i]
		if seen[resource{a.kind, a.name}] > 1 {
			a.err = faultf(errcode.InvalidRequest, "Each resource must appear at most once.")
			continue
		}
		if a.err = b.configFault(rc, toAlterConfigs, a.kind, a.name); a.err == nil {
			a.err = b.alterResource(ctx, a, validateOnly)
		}
		if a.err == nil && !validateOnly {
			b.log.Info("settings altered", "type", a.kind, "name", a.name, "settings", a.settings(), "client", rc.ClientID, "host", rc.ClientHost)
		}
	}
}

// alterAttempts is how often a change is tried if other requests change the same settings at the same time.
const alterAttempts = 5

func (b *Broker) alterResource(ctx context.Context, a *alteration, validateOnly bool) error {
	if a.kind == kmsg.ConfigResourceTypeBrokerLogger && !a.replace {
		if f := b.ownBrokerFault(a.name); f != nil {
			return f
		}
		return b.opts.logLevel.alter(a.ops, validateOnly)
	}
	var err error
	for range alterAttempts {
		img := b.meta.Image()
		var res raft.ConfigResource
		if res, err = b.configResource(img, a); err != nil {
			return err
		}
		current := img.Config(res)
		if a.replace {
			current = nil
		}
		var c config.Change
		switch res.Type {
		case raft.ConfigTopic:
			c, err = b.conf.AlterTopic(current, a.ops)
		case raft.ConfigClient:
			c, err = config.AlterClientMetrics(current, a.ops)
		case raft.ConfigGroup:
			c, err = b.conf.AlterGroup(current, a.ops)
		default:
			c, err = b.conf.AlterBroker(current, a.ops)
		}
		if err != nil {
			return err
		}
		if validateOnly {
			return nil
		}
		err = b.propose(ctx, raft.AlterConfigs{Resources: []raft.ConfigChange{{
			Resource: res, Replace: a.replace, Set: c.Set, Delete: c.Delete, Expect: c.Expect, ExpectAbsent: c.ExpectAbsent,
		}}})
		if err == nil {
			b.warnUnflushed(a.name, c.Set)
		}
		if !errors.Is(err, raft.ConfigMismatch) {
			return err
		}
	}
	return err
}

// configResource returns the key of the resource in the metadata.
func (b *Broker) configResource(img *raft.Image, a *alteration) (raft.ConfigResource, error) {
	switch a.kind {
	case kmsg.ConfigResourceTypeTopic:
		if a.name == "" {
			return raft.ConfigResource{}, faultf(errcode.InvalidRequest, "Default topic resources are not allowed.")
		}
		if f := topicNameFault(a.name); f != nil {
			return raft.ConfigResource{}, f
		}
		if img.Topic(a.name) == nil {
			return raft.ConfigResource{}, faultf(errcode.UnknownTopicOrPartition, "The topic '%s' does not exist.", a.name)
		}
		return raft.ConfigResource{Type: raft.ConfigTopic, Name: a.name}, nil
	case kmsg.ConfigResourceTypeBroker:
		if a.name != "" {
			if f := b.ownBrokerFault(a.name); f != nil {
				return raft.ConfigResource{}, f
			}
			if f := b.checkSharedSettings(a.ops); f != nil {
				return raft.ConfigResource{}, f
			}
		}
		return raft.ConfigResource{Type: raft.ConfigBroker, Name: a.name}, nil
	case kmsg.ConfigResourceTypeClientMetrics:
		return raft.ConfigResource{Type: raft.ConfigClient, Name: a.name}, subscriptionNameFault(a.name)
	case kmsg.ConfigResourceTypeGroupConfig:
		return raft.ConfigResource{Type: raft.ConfigGroup, Name: a.name}, groupNameFault(a.name)
	default:
		return raft.ConfigResource{}, resourceTypeFault(a.kind)
	}
}

// subscriptionNameFault returns an error for a client metrics subscription without a name.
func subscriptionNameFault(name string) error {
	if name == "" {
		return faultf(errcode.InvalidRequest, "Subscription name can't be empty")
	}
	return nil
}

// groupNameFault returns an error for settings of a group without a name. The group need not exist.
func groupNameFault(name string) error {
	if name == "" {
		return faultf(errcode.InvalidRequest, "Group name can't be empty")
	}
	return nil
}

// checkSharedSettings returns an error if a single broker's alterations include a setting that is cluster-wide.
func (b *Broker) checkSharedSettings(ops []config.Alteration) error {
	shared := b.member.SharedSettings()
	for i := range ops {
		switch name := ops[i].Name; {
		case ops[i].Op == config.OpDelete:
		case slices.Contains(shared, name):
			return faultf(errcode.InvalidConfig, "%s has one value for the whole cluster: alter it for the default broker entity, or for topics.", name)
		case name == config.TransactionVersion:
			return faultf(errcode.InvalidConfig, "%s has one value for the whole cluster: alter it for the default broker entity.", name)
		}
	}
	return nil
}
