package promise

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/broker/config"
	"millrace/broker/request/topicname"
	"millrace/tools/millrace/internal/permitted"
)

// The promises.
const (
	Flushed = "flushed"
	Cached  = "cached"
)

// OfTopics returns the promises of those topics whose settings the client may read.
func OfTopics(ctx context.Context, client *kgo.Client, topics ...string) map[string]string {
	topics = slices.Collect(maps.Keys(permitted.OnTopics(ctx, client, kmsg.ACLOperationDescribeConfigs, topics...)))
	described, _ := kadm.NewClient(client).DescribeTopicConfigs(ctx, topics...) // a topic with an error has no settings
	found := map[string]string{}
	for _, topic := range described {
		if p := of(topic); p != "" {
			found[topic.Name] = p
		}
	}
	return found
}

// of follows the rules of config.Topic.WriteCaching. It returns "" if the settings do not tell.
func of(topic kadm.ResourceConfig) string {
	var caching, messages kadm.Config
	for _, c := range topic.Configs {
		switch c.Key {
		case config.WriteCaching:
			caching = c
		case config.FlushMessages:
			messages = c
		}
	}
	const own = kmsg.ConfigSourceDynamicTopicConfig
	flushesEach := messages.MaybeValue() == "1"
	switch {
	case caching.Value == nil && messages.Value == nil:
		return ""
	case caching.Value == nil && !flushesEach:
		return Cached
	case !strings.EqualFold(caching.MaybeValue(), "true"), topicname.IsInternal(topic.Name), flushesEach && messages.Source == own && caching.Source != own:
		return Flushed
	}
	return Cached
}
