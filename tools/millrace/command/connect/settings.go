package connect

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/internal/permitted"
)

// BrokerSettings asks a broker for some of its settings. Those without a value are left out.
func BrokerSettings(ctx context.Context, r kmsg.Requestor, names ...string) (map[string]string, error) {
	cluster, err := kmsg.NewPtrDescribeClusterRequest().RequestWith(ctx, r)
	if err != nil {
		return nil, err
	}
	failed := errors.New("no broker is known")
	for _, b := range cluster.Brokers {
		var settings map[string]string
		if settings, failed = SettingsOf(ctx, r, b.NodeID, names); failed == nil { // over the socket only the broker itself tells its own
			return settings, nil
		}
	}
	return nil, fmt.Errorf("settings of the broker: %w", failed)
}

// SettingsOf is BrokerSettings for one broker.
func SettingsOf(ctx context.Context, r kmsg.Requestor, broker int32, names []string) (map[string]string, error) {
	configs, err := DescribeSettings(ctx, r, kmsg.ConfigResourceTypeBroker, strconv.Itoa(int(broker)), names...)
	if err != nil {
		return nil, err
	}
	settings := map[string]string{}
	for _, c := range configs {
		if c.Value != nil {
			settings[c.Name] = *c.Value
		}
	}
	return settings, nil
}

// DescribeSettings returns the named settings of a resource, or without names all of them.
func DescribeSettings(ctx context.Context, client kmsg.Requestor, kind kmsg.ConfigResourceType, name string, names ...string) ([]kmsg.DescribeConfigsResponseResourceConfig, error) {
	request := kmsg.NewPtrDescribeConfigsRequest()
	request.IncludeSynonyms = true
	request.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kind, ResourceName: name, ConfigNames: names}}
	answer, err := request.RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	var configs []kmsg.DescribeConfigsResponseResourceConfig
	for _, described := range answer.Resources {
		if err := RefusedBecause(described.ErrorCode, described.ErrorMessage); err != nil {
			return nil, err
		}
		configs = append(configs, described.Configs...)
	}
	return configs, nil
}

// TopicSettings returns some settings of a topic, or none if the client may not describe them. It must be permitted to describe the topic.
func TopicSettings(ctx context.Context, client *kgo.Client, topic string, names ...string) map[string]string {
	if !permitted.OnTopic(ctx, client, kmsg.ACLOperationDescribeConfigs, topic) {
		return nil
	}
	configs, _ := DescribeSettings(ctx, client, kmsg.ConfigResourceTypeTopic, topic, names...)
	settings := map[string]string{}
	for _, c := range configs {
		settings[c.Name] = cli.WordsOf(c.Value)
	}
	return settings
}
