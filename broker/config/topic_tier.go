package config

// asTotal is the local retention that stands for the total retention.
const asTotal = -2

// TopicTier has a topic's settings for tiered storage.
type TopicTier struct {
	Enabled, CopyDisabled, DeleteOnDisable bool
	LocalRetentionBytes, LocalRetentionMs  int64 // as they are set; see Topic.LocalRetention
}

// LocalRetention returns the limits for the local records of a tiered topic. -1 means no limit.
func (t Topic) LocalRetention() (bytes, millis int64) {
	resolve := func(local, total int64) int64 {
		switch {
		case t.Tier.CopyDisabled, local == asTotal && !t.Delete:
			return -1
		case local == asTotal:
			return max(total, -1)
		default:
			return local
		}
	}
	return resolve(t.Tier.LocalRetentionBytes, t.RetentionBytes), resolve(t.Tier.LocalRetentionMs, t.RetentionMs)
}

// retentionPair is a local retention with the total retention in the same unit.
type retentionPair struct {
	localName, totalName string
	local, total         int64
}

func (t Topic) retentionPairs() []retentionPair {
	return []retentionPair{
		{LocalRetentionBytes, RetentionBytes, t.Tier.LocalRetentionBytes, t.RetentionBytes},
		{LocalRetentionMs, RetentionMs, t.Tier.LocalRetentionMs, t.RetentionMs},
	}
}

// checkTier checks the settings of a tiered topic. The messages in this file begin like Kafka's, which tools compare.
func (b *Broker) checkTier(t Topic) error {
	switch {
	case !t.Tier.Enabled:
		return nil
	case b.TierURL() == "":
		return invalid(RemoteStorageEnable, "Tiered Storage functionality is disabled in the broker. Topic cannot be configured with remote log storage. Start all brokers with --tier.")
	case t.Compact:
		return invalid(CleanupPolicy, "Remote log storage only supports topics with cleanup.policy=delete or cleanup.policy being an empty list.")
	}
	if err := t.checkLocalRetention(); err != nil {
		return err
	}
	for _, p := range t.retentionPairs() {
		if t.Tier.CopyDisabled && p.local != asTotal && p.local != p.total {
			return invalid(p.localName, "When `remote.log.copy.disable` is set to true, the `%s` and `%s` must be set to the identical value "+
				"because there will be no more logs copied to the remote storage.", p.localName, p.totalName)
		}
	}
	return nil
}

func (t Topic) checkLocalRetention() error {
	for _, p := range t.retentionPairs() {
		switch {
		case p.total < 0:
		case p.local == -1:
			return invalid(p.localName, "Invalid value -1 for configuration %s: Value must not be -1 as %s value is set as %d.", p.localName, p.totalName, p.total)
		case p.local > p.total:
			return invalid(p.localName, "Invalid value %d for configuration %s: Value must not be more than %s property value: %d", p.local, p.localName, p.totalName, p.total)
		}
	}
	return nil
}

// ExpectTier makes a change fail unless the settings on which CheckTierChange relies are still as stored. Otherwise a broker
// with outdated metadata could switch tiering off, and so delete records, without consent.
func (c *Change) ExpectTier(stored map[string]string) {
	c.expect(stored, RemoteStorageEnable)
	c.expect(stored, RemoteDeleteOnDisable)
}

// CheckTierChange checks the step from one set of a topic's settings to the next.
func CheckTierChange(before, after TopicTier) error {
	if before.Enabled && !after.Enabled && !after.DeleteOnDisable {
		return invalid(RemoteStorageEnable, "It is invalid to disable remote storage without deleting remote data. "+
			"If you want to keep the remote data and turn to read only, please set `remote.storage.enable=true,remote.log.copy.disable=true`. "+
			"If you want to disable remote storage and delete all remote data, please set `remote.storage.enable=false,remote.log.delete.on.disable=true`.")
	}
	return nil
}
