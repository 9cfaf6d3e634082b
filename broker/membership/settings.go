package membership

import (
	"context"
	"fmt"

	"millrace/broker/config"
	"millrace/raft"
)

// sharedSettings are the settings that have one value for all nodes of a cluster: the topic's, else the cluster-wide dynamic
// one, else the default. The metadata acts on them (raft.Image.MinISR, unclean elections) and does not see the nodes'
// configuration files. A node therefore proposes the value of its file if the cluster has none, and ignores it otherwise.
var sharedSettings = []string{
	"auto.leader.rebalance.enable", "min.insync.replicas", "unclean.leader.election.enable",
	config.BalanceMode, config.BalanceDelay, config.RepairAfter, config.PausedUntil,
}

// Config returns the settings that a broker begins with: those of its file and, in a cluster, the defaults of the shared ones
// until the metadata has their values.
func Config(file *config.Broker, cluster *ClusterOptions) *config.Broker {
	if cluster == nil {
		return file
	}
	return file.Without(sharedSettings...)
}

// sharedSettingsIn returns the shared settings that the configuration file or the command line contain.
func sharedSettingsIn(file *config.Broker) map[string]string {
	out := map[string]string{}
	for _, name := range sharedSettings {
		if v, ok := file.Static(name); ok {
			out[name] = v
		}
	}
	return out
}

// DefaultMinISR returns the min.insync.replicas that the metadata must store when an operator deletes the cluster's value,
// or "" if it needs none. It is the value with which a new cluster of this size would begin.
func DefaultMinISR(m Member) string {
	c, ok := m.(*clustered)
	if !ok {
		return ""
	}
	if value, ok := c.o.File.Static(config.MinInsyncReplicas); ok {
		return value
	}
	if len(c.meta.Image().Brokers) >= 3 {
		return "2"
	}
	return ""
}

// proposeSettings proposes the shared settings of this node's file that the cluster has no value for, and logs those that have no
// effect.
func (c *clustered) proposeSettings(ctx context.Context) error {
	img := c.meta.Image()
	for name, value := range sharedSettingsIn(c.o.File) {
		now, there := img.ClusterConfig()[name]
		switch {
		case there && now != value:
			c.log.Warn("a setting of the configuration file is not in effect: the cluster has another value for all nodes (kafka-configs --entity-default alters it)",
				"name", name, "file", value, "cluster", now)
		case !there:
			err := c.untilAnswered(ctx, func() error {
				_, err := c.meta.Propose(ctx, raft.AlterConfigs{Resources: []raft.ConfigChange{{
					Resource: raft.ConfigResource{Type: raft.ConfigBroker}, Set: map[string]string{name: value}, ExpectAbsent: []string{name},
				}}})
				return err
			})
			if err != nil {
				return fmt.Errorf("give the cluster %s=%s: %w", name, value, err)
			}
		}
	}
	return nil
}
