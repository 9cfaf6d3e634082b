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

// of returns "" if the settings do not tell. A broker without write.caching, such as Kafka, flushes first only with flush.messages=1.
func of(topic kadm.ResourceConfig) string {
	values := map[string]string{}
	for _, c := range topic.Configs {
		values[c.Key] = c.MaybeValue()
	}
	switch caching, messages := values[config.WriteCaching], values[config.FlushMessages]; {
	case caching == "" && messages == "":
		return ""
	case strings.EqualFold(caching, "true"), caching == "" && messages != "1":
		return Cached
	}
	return Flushed
}
