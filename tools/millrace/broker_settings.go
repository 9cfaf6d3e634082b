package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// brokerSettings asks a broker for some of its settings. Those without a value are left out.
func brokerSettings(ctx context.Context, r kmsg.Requestor, names ...string) (map[string]string, error) {
	cluster, err := kmsg.NewPtrDescribeClusterRequest().RequestWith(ctx, r)
	if err != nil {
		return nil, err
	}
	failed := errors.New("no broker is known")
	for _, b := range cluster.Brokers {
		var settings map[string]string
		if settings, failed = settingsOf(ctx, r, b.NodeID, names); failed == nil { // over the socket only the broker itself tells its own
			return settings, nil
		}
	}
	return nil, fmt.Errorf("settings of the broker: %w", failed)
}

func settingsOf(ctx context.Context, r kmsg.Requestor, broker int32, names []string) (map[string]string, error) {
	configs, err := describeSettings(ctx, r, kmsg.ConfigResourceTypeBroker, strconv.Itoa(int(broker)), names...)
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
