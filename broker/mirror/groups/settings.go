package groups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"millrace/broker/errcode"
	"millrace/broker/group"
	"millrace/broker/mirror/link"
	"millrace/broker/request"
	"millrace/raft"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// copySettings sets the settings that groups have at the source, for those that have not moved. It removes none, because they
// may be the operator's. It returns a sentence for each failure.
func (c *Copier) copySettings(ctx context.Context, s link.Session, asks []ask) (problems []string) {
	if !c.scopeOf(s.Mirror).copying {
		return nil
	}
	for part := range slices.Chunk(asks, groupsPerRequest) {
		req := kmsg.NewPtrDescribeConfigsRequest()
		for _, a := range part {
			req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: a.group})
		}
		resp, err := send[*kmsg.DescribeConfigsResponse](ctx, s.Source.Any, req)
		if err != nil && !errors.Is(err, errors.ErrUnsupported) {
			return append(problems, "The settings of groups are not copied: "+err.Error()+".")
		}
		denied := 0
		for i := range resp.Resources {
			switch r := &resp.Resources[i]; r.ErrorCode {
			case errcode.None:
				problems = append(problems, c.copySettingsOf(ctx, s.Mirror, r)...)
			case errcode.GroupAuthorizationFailed:
				denied++
			case errcode.InvalidRequest:
				return problems // groups have settings from Kafka 4.0 on
			}
		}
		if denied > 0 {
			problems = append(problems, fmt.Sprintf("The settings of %d groups are not copied: the source denies DescribeConfigs on them.", denied))
		}
	}
	return problems
}

// copySettingsOf sets each setting by itself, so that one that is refused here does not hold back the others.
func (c *Copier) copySettingsOf(ctx context.Context, mirror string, r *kmsg.DescribeConfigsResponseResource) (problems []string) {
	id := r.ResourceName
	here := c.o.Image().Config(raft.ConfigResource{Type: raft.ConfigGroup, Name: id})
	for i := range r.Configs {
		setting := &r.Configs[i]
		if setting.Source != kmsg.ConfigSourceGroupConfig || setting.Value == nil || here[setting.Name] == *setting.Value {
			continue
		}
		moved := true
		c.view(id, func(m *group.Machine) {
			moved = slices.ContainsFunc(m.MirroredTopics(id), func(t group.MirroredTopic) bool { return t.Moved })
		})
		if moved {
			return problems
		}
		req := kmsg.NewPtrIncrementalAlterConfigsRequest()
		req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: id,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: setting.Name, Op: kmsg.IncrementalAlterConfigOpSet, Value: setting.Value}},
		}}
		if result := c.o.Admin.IncrementalAlterConfigs(ctx, &request.Context{ClientID: "mirror " + mirror, Root: true}, req).Resources[0]; result.ErrorCode != errcode.None {
			problems = append(problems, fmt.Sprintf("The setting %s of group %q is not copied: %s", setting.Name, id, *cmp.Or(result.ErrorMessage, new(string))))
		}
	}
	return problems
}
