package admin

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/broker/config"
)

// deadLetterGroupHeader names the group of a dead letter. Several groups may share a dead-letter topic.
const deadLetterGroupHeader = "__dlq.errors.group"

// deadLetterData has the dead-letter settings of a share group.
type deadLetterData struct {
	// Topic is empty if the group has none.
	Topic         string `json:"topic"`
	Exists        bool   `json:"exists"`
	Copied        bool   `json:"copied"`
	DeliveryLimit string `json:"delivery_limit"`
	// Dropped says why the topic takes no letters.
	Dropped string `json:"dropped,omitempty"`
	// Group selects the group's letters in /page/records.
	Group string `json:"group"`
}

// deadLettersOf returns the settings of a share group, and makes the checks that package deadletter makes before it writes.
func deadLettersOf(ctx context.Context, n Node, group string) (*deadLetterData, error) {
	own, err := settingsOf(ctx, n, kmsg.ConfigResourceTypeGroupConfig, group)
	if err != nil {
		return nil, err
	}
	d := &deadLetterData{
		Topic: own[config.DeadLetterTopic], Copied: own["errors.deadletterqueue.copy.record.enable"] == "true",
		DeliveryLimit: own["share.delivery.count.limit"], Group: groupID(group),
	}
	if d.Topic == "" {
		return d, nil
	}
	status, err := n.Overview().Status(ctx)
	if err != nil {
		return nil, err
	}
	broker, err := settingsOf(ctx, n, kmsg.ConfigResourceTypeBroker, fmt.Sprint(status.AnsweredBy), config.DeadLetterPrefix, config.CreatesDeadLetterTopics)
	if err != nil {
		return nil, err
	}
	topic, err := settingsOf(ctx, n, kmsg.ConfigResourceTypeTopic, d.Topic, config.TakesDeadLetters)
	d.Exists = err == nil
	switch prefix := broker[config.DeadLetterPrefix]; {
	case errors.Is(err, kerr.InvalidTopicException):
		d.Dropped = "no topic can have this name"
	case err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition):
		return nil, err
	case !strings.HasPrefix(d.Topic, prefix):
		d.Dropped = fmt.Sprintf("the topic's name does not begin with %s (%s)", display(prefix), config.DeadLetterPrefix)
	case !d.Exists && broker[config.CreatesDeadLetterTopics] != "true":
		d.Dropped = "the topic does not exist, and " + config.CreatesDeadLetterTopics + " is false"
	case d.Exists && topic[config.TakesDeadLetters] != "true":
		d.Dropped = "the topic lacks " + config.TakesDeadLetters + "=true"
	}
	if !d.Exists {
		d.Topic = display(d.Topic)
	}
	return d, nil
}

// settingsOf returns some settings of a resource, or all if there are no keys.
func settingsOf(ctx context.Context, n kmsg.Requestor, kind kmsg.ConfigResourceType, name string, keys ...string) (map[string]string, error) {
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Version, req.Resources = 4, []kmsg.DescribeConfigsRequestResource{{ResourceType: kind, ResourceName: name, ConfigNames: keys}}
	resp, err := req.RequestWith(ctx, n)
	if err != nil {
		return nil, err
	}
	values := map[string]string{}
	for _, r := range resp.Resources {
		if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
			return nil, err
		}
		for _, c := range r.Configs {
			if c.Value != nil {
				values[c.Name] = *c.Value
			}
		}
	}
	return values, nil
}
