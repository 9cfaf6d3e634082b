package topics

import (
	"context"
	"fmt"
	"slices"

	"millrace/broker/errcode"
	"millrace/broker/mirror/api"
	"millrace/raft"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// copied are the settings that follow the source. Those of flushes, replication and tiered storage describe the cluster and not
// the topic: Kafka's default of flush.messages would turn off the flush before an acknowledgement here.
var copied = []string{
	"cleanup.policy", "compression.type", "delete.retention.ms", "max.compaction.lag.ms", "max.message.bytes",
	"message.timestamp.after.max.ms", "message.timestamp.before.max.ms", "message.timestamp.type", "min.cleanable.dirty.ratio",
	"min.compaction.lag.ms", "retention.bytes", "retention.ms", "segment.bytes", "segment.ms",
}

// readSettings fills in the settings of the topics for which the source tells them.
func (s *Syncer) readSettings(ctx context.Context, list []Topic) error {
	for some := range slices.Chunk(list, 1000) {
		req, byName := kmsg.NewPtrDescribeConfigsRequest(), map[string]*Topic{}
		for i := range some {
			byName[some[i].Name] = &some[i]
			req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: some[i].Name, ConfigNames: copied})
		}
		resp, err := s.Source.Any(ctx, req)
		if err != nil {
			return err
		}
		for _, r := range resp.(*kmsg.DescribeConfigsResponse).Resources {
			t := byName[r.ResourceName]
			if t == nil || r.ErrorCode != errcode.None {
				continue
			}
			t.settings = map[string]string{}
			for _, c := range r.Configs {
				if c.Value != nil {
					t.settings[c.Name] = *c.Value
				}
			}
		}
	}
	return nil
}

// settingsChange returns the change that gives a topic the effective settings of the source. It overrides only what differs from
// the defaults here.
func (s *Syncer) settingsChange(t Topic, have map[string]string) (change raft.ConfigChange, refused []api.Problem) {
	change = raft.ConfigChange{Resource: raft.ConfigResource{Type: raft.ConfigTopic, Name: t.Name}, Set: map[string]string{}}
	for _, name := range copied {
		value, told := t.settings[name]
		old, overridden := have[name]
		if !told || overridden && old == value {
			continue
		}
		switch isDefault, err := s.Setting(have, name, value); {
		case err != nil:
			refused = append(refused, api.Problem{Topic: t.Name, Notice: true, Text: fmt.Sprintf("%s does not get the source's %s: %v", t.Name, name, err)})
		case !isDefault:
			change.Set[name] = value
		case overridden:
			change.Delete = append(change.Delete, name)
		}
	}
	return change, refused
}
