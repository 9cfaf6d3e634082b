package config

import (
	"slices"
	"strings"
)

// verdict determines how an unsupported setting is handled.
type verdict int8

const (
	// idle is for settings that tune something that works differently in Millrace. Users need no action.
	idle verdict = iota
	// ignore is for settings whose absence the user should know about. The broker logs a warning at its start.
	ignore
	// refuse is for settings that protect access or records. The broker does not start without support for them.
	refuse
)

// unsupported is an unsupported setting of Kafka. If the name ends in a dot it stands for all names with that prefix.
type unsupported struct {
	name    string
	verdict verdict
	why     string
	// plain lists the values that need no warning, in addition to the empty ones; see asksNothing.
	plain string
}

const (
	noBuilder      = "principal builders are Java classes and cannot be loaded, so clients would get other names than the ACLs expect: map the names with ssl.principal.mapping.rules or sasl.kerberos.principal.to.local.rules, and remove this line"
	otherProviders = "only Kafka's own configuration providers are supported, for files, directories and environment variables"
	noClass        = "it names a Java class, which cannot be loaded"
	forAll         = "it cannot be set per listener: the general setting applies to all listeners"
	noKRaft        = "Millrace keeps its metadata with its own replicated log, standalone included"
	noZK           = "there is no ZooKeeper here"
	noDelay        = "requests that wait have no purgatory to tune"
	noCleaner      = "compaction sizes its buffers itself"
	oldQuota       = "gone since Kafka 3: give users or client ids a default quota, with millrace quota or kafka-configs.sh"
	noFetcher      = "followers do not fetch: leaders push records to them"
	noReason       = "it has no counterpart here"
	noSuchSetting  = "neither Millrace nor Kafka 4.4 has this setting"
	noPolicy       = "policies are Java classes and cannot be loaded, so nothing would check new topics and settings: limit Create and AlterConfigs with ACLs, and remove this line"
	noReporter     = "reporters are Java classes and cannot be loaded: metrics are served at /metrics of the admin address"
	onClusterPort  = "nodes use the cluster port; if this setting asks for TLS, a node starts only with TLS on that port"
	noPlugin       = "it belongs to a plugin or to another product, which does not run here"
	ownMetrics     = "metrics are served at /metrics of the admin address"
	useListener    = "gone since Kafka 4: use listeners"
	useTold        = "gone since Kafka 4: use advertised.listeners"
	maxInt         = "2147483647"
)

// defaultBuilders has the default of principal.builder.class, and that of Kafka 0.9 to 0.11, which many files still name.
const defaultBuilders = "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder,org.apache.kafka.common.security.auth.DefaultPrincipalBuilder"

// generalOnly is for settings that Millrace supports, but not for single listeners.
var generalOnly = unsupported{listenerPrefix, ignore, forAll, ""}

// unsupportedSettings is grouped by subject. An exact name takes precedence over prefixes, and a longer prefix over a
// shorter one.
var unsupportedSettings = []unsupported{
	{"authorizer.", ignore, noReason, ""},
	{"delegation.token.", ignore, "gone since Kafka 4, or unknown: delegation.token.secret.key enables tokens", ""},
	{"early.start.listeners", idle, noKRaft, ""},
	generalOnly,
	{"password.encoder.", idle, noZK, ""},
	{"principal.builder.class", refuse, noBuilder, defaultBuilders},
	{"sasl.", idle, asClient, ""},
	{"sasl.oauthbearer.allow.unverified.", ignore, "the issuer and the audience of a token are always verified", "false"},
	{"sasl.kerberos.", idle, "the broker only accepts tickets and never contacts the KDC", ""},
	{"security.inter.broker.protocol", idle, onClusterPort, ""},
	{"security.providers", refuse, noClass + ", so it would not decide which certificates and algorithms are accepted: use ssl.truststore.location and ssl.cipher.suites, and remove this line", ""},
	{"ssl.engine.factory.class", refuse, noClass + ": leave it out and use ssl.keystore.*", ""},

	{"controlled.shutdown.enable", ignore, "shutdown is always controlled", "true"},
	{"controlled.shutdown.", idle, "shutdown is always controlled", ""},
	{"control.plane.listener.name", idle, "gone since Kafka 4: nodes talk on the cluster port", ""},
	{"controller.listener.names", idle, "its listeners stay closed, unless millrace.controller.listener.name names one", ""},
	{"controller.quorum.", idle, "the quorum's members are in millrace.cluster.peers", ""},
	{"controller.", idle, noKRaft, ""},
	{"broker.heartbeat.interval.ms", idle, noKRaft, ""},
	{"eligible.leader.replicas.enable", idle, "the feature eligible.leader.replicas.version decides that", ""},
	{"initial.broker.registration.timeout.ms", idle, noKRaft, ""},
	{"inter.broker.listener.name", idle, onClusterPort, ""},
	{"inter.broker.protocol.version", idle, noKRaft, ""},
	{"internal.", idle, noReason, ""},
	{"metadata.", idle, noKRaft, ""},
	{"process.roles", idle, noKRaft, ""},
	{"server.max.startup.time.ms", idle, noReason, ""},
	{"unstable.", idle, noReason, ""},
	{"zookeeper.", idle, noZK, ""},
	{"broker.id.generation.enable", idle, noZK, ""},
	{"reserved.broker.max.id", idle, noZK, ""},

	{"port", ignore, useListener, ""},
	{"host.name", ignore, useListener, ""},
	{"advertised.port", ignore, useTold, ""},
	{"advertised.host.name", ignore, useTold, ""},

	{"alter.config.policy.class.name", refuse, noPolicy, ""},
	{"create.topic.policy.class.name", refuse, noPolicy, ""},
	{"alter.log.dirs.replication.quota.", idle, "moves between data directories are evened out over a tenth of a second", ""},
	{"client.quota.callback.", ignore, "callbacks are Java classes and cannot be loaded: the quotas of users, client ids and IP addresses apply", ""},
	{"quota.", ignore, oldQuota, maxLong},
	{"replication.quota.window.", idle, "replication throttles are measured over one second", ""},

	{"leader.imbalance.", idle, "leadership returns to the preferred replicas automatically", ""},
	{"num.replica.fetchers", idle, noFetcher, ""},
	{"replica.", idle, noFetcher, ""},
	{"follower.fetch.last.tiered.offset.enable", idle, "a new replica of a tiered partition always copies only the local records", ""},
	{"unclean.leader.election.interval.ms", idle, "unclean elections happen ten seconds after the last replica in sync is gone", ""},

	{"background.threads", idle, noReason, ""},
	{"num.io.threads", idle, "the event loops of num.network.threads do this work", ""},
	{"num.recovery.threads.per.data.dir", idle, "a restart reads the write-ahead log, not the segments", ""},
	{"num.replica.alter.log.dirs.threads", idle, "replicas move between data directories one after the other", ""},
	{"queued.max.requests", idle, "requests in progress are limited per connection and by queued.max.request.bytes", ""},
	{"request.timeout.ms", idle, noReason, ""},
	{"socket.connection.setup.", idle, noFetcher, ""},
	{"socket.listen.backlog.size", idle, "the kernel's limit (net.core.somaxconn) is used", ""},
	{"max.request.partition.size.limit", idle, noReason, ""},
	{"delete.records.purgatory.purge.interval.requests", idle, noDelay, ""},
	{"fetch.purgatory.purge.interval.requests", idle, noDelay, ""},
	{"producer.purgatory.purge.interval.requests", idle, noDelay, ""},
	{"producer.id.expiration.check.interval.ms", idle, noReason, ""},
	{"compression.", idle, noLevels, ""},

	{"log.cleaner.enable", refuse, "compaction is always on, and would remove the older records of each key: give the topics that must keep them cleanup.policy=delete or a large min.compaction.lag.ms, and remove this line", "true"},
	{"log.cleaner.", idle, noCleaner, ""},
	{"log.dir.failure.timeout.ms", idle, "a broker that cannot report a failed data directory within two seconds is fenced", ""},
	{"log.flush.offset.checkpoint.interval.ms", idle, "checkpoints are written as the write-ahead log fills", ""},
	{"log.flush.start.offset.checkpoint.interval.ms", idle, "log start offsets are in the write-ahead log", ""},
	{"log.initial.task.delay.ms", idle, noReason, ""},
	{"log.message.downconversion.enable", idle, "old message formats are gone since Kafka 4", ""},
	{"log.message.format.version", idle, "old message formats are gone since Kafka 4", ""},
	{"log.message.timestamp.difference.max.ms", ignore, "gone since Kafka 4: use log.message.timestamp.before.max.ms and log.message.timestamp.after.max.ms", maxLong},

	{"remote.", idle, noTierPlugins, ""},
	{"rlmm.config.", idle, noTierPlugins, ""},
	{"rsm.config.", idle, noTierPlugins, ""},
	{"offsets.commit.", idle, "an offset commit is acknowledged when its record is durable on every in-sync replica", ""},
	{"offsets.load.buffer.size", idle, noReason, ""},
	{"offsets.topic.compression.codec", idle, "the records of __consumer_offsets are not compressed", ""},
	{"add.partitions.to.txn.", idle, noDelay, ""},
	{"transaction.two.phase.commit.enable", ignore, "two-phase commits of other systems (KIP-939) are not supported", "false"},
	{"transaction.", ignore, noSuchSetting, ""},
	{"group.consumer.", ignore, noSuchSetting, ""},
	{"group.coordinator.", idle, noReason, ""},
	{"group.share.", ignore, noSuchSetting, ""},
	{"group.share.enable", ignore, "share groups are always available", "true"},
	{"group.share.max.groups", ignore, "the number of share groups has no limit", ""},
	{"group.share.assignor.offload.enable", idle, noReason, ""},
	{"group.share.assignment.interval.ms", idle, noReason, ""},
	{"group.share.initialize.retry.interval.ms", idle, noReason, ""},
	{"group.share.max.assignment.interval.ms", idle, noReason, ""},
	{"group.share.min.assignment.interval.ms", idle, noReason, ""},
	{"group.share.assignors", idle, "share groups have one way to assign partitions", ""},
	{"group.share.persister.", idle, "the state of share groups is in __consumer_offsets", ""},
	{"group.share.dlq.", idle, "the broker writes dead letters itself", ""},
	{"group.streams.", ignore, noSuchSetting, ""},
	{"group.streams.topology.description.plugin.class", ignore, noClass + ": descriptions of topologies are not stored", ""},
	{"share.coordinator.", idle, "the state of share groups is in __consumer_offsets", ""},
	{"share.", idle, noReason, ""},

	{"auto.include.jmx.reporter", idle, ownMetrics, ""},
	{"kafka.metrics.", idle, ownMetrics, ""},
	{"kafka.metrics.reporters", ignore, noReporter, ""},
	{"metric.reporters", ignore, noReporter, "org.apache.kafka.common.metrics.JmxReporter"},
	{"metrics.", idle, ownMetrics, ""},
	{"telemetry.", ignore, noSuchSetting, ""},
	{"config.providers", ignore, otherProviders, ""},
	{"config.providers.", idle, otherProviders, ""},

	{"confluent.", ignore, noPlugin, ""},
	{"cruise.control.", ignore, noPlugin, ""},
	{"external.kafka.", ignore, noPlugin, ""},
	{"heap.opts", ignore, "there is no Java heap here; see millrace.tail.ring.bytes", ""},
	{"kafka.csv.metrics.", ignore, noReporter, ""},
	{"kafka.ganglia.metrics.", ignore, noReporter, ""},
	{"kafka.graphite.metrics.", ignore, noReporter, ""},
	{"kafka.http.metrics.", ignore, noReporter, ""},
	{"kafka.rest.", ignore, noPlugin, ""},
	{"kafka.statsd.metrics.", ignore, noReporter, ""},
	{"kafka.timeline.metrics.", ignore, noReporter, ""},
	{"opa.authorizer.", ignore, noPlugin, ""},
	{"ranger.", ignore, noPlugin, ""},
	{"schema.registry.", ignore, noPlugin, ""},
	{"strimzi.", ignore, noPlugin, ""},
}

// knownUnsupported returns the entry of an unsupported setting; nil if there is none. A name that is very similar to a
// supported setting is treated as a typing error, even if a prefix matches.
func knownUnsupported(name string) *unsupported {
	if rest, ok := strings.CutPrefix(name, listenerPrefix); ok {
		return unsupportedOfListener(rest)
	}
	u := entryFor(name)
	if u != nil && u.name != name && isSlip(name) {
		return nil
	}
	return u
}

// entryFor returns the entry with a name, or else with its longest prefix; nil if there is none.
func entryFor(name string) *unsupported {
	var best *unsupported
	for i := range unsupportedSettings {
		u := &unsupportedSettings[i]
		switch {
		case u.name == name:
			return u
		case strings.HasSuffix(u.name, ".") && strings.HasPrefix(name, u.name) && (best == nil || len(u.name) > len(best.name)):
			best = u
		}
	}
	return best
}

// unsupportedOfListener returns the entry of an unsupported setting whose name begins with a listener, and perhaps a
// mechanism.
func unsupportedOfListener(name string) *unsupported {
	for rest := name; rest != ""; {
		_, rest, _ = strings.Cut(rest, ".")
		if brokerByName[rest] != nil {
			return &generalOnly
		}
		if u := knownUnsupported(rest); u != nil {
			return u
		}
	}
	return nil
}

// isSlip reports whether a name differs from a supported setting by at most two letters, or lacks its unit.
func isSlip(name string) bool {
	near := Nearest(name, BrokerNames())
	return near != "" && (distance(strings.ToLower(name), near) <= 2 || strings.HasPrefix(near, name+"."))
}

// asksNothing reports whether an unsupported setting has a value that needs no support.
func (u *unsupported) asksNothing(value string) bool {
	switch strings.ToLower(value) {
	case "", "none", "null":
		return true
	case "false":
		return u.plain != "true"
	default:
		return slices.ContainsFunc(splitList(u.plain), func(plain string) bool { return strings.EqualFold(plain, value) })
	}
}

// unknownBroker returns the error for a broker setting that is not in the tables.
func unknownBroker(name string) error {
	if find(name) != nil { // it is valid in a file only
		return readOnly(name)
	}
	if u := knownUnsupported(name); u != nil {
		return invalid(name, "%s is a setting of Kafka that Millrace does not honour: %s", name, u.why)
	}
	text := "Unknown setting " + shown(name)
	if topicByName[name] != nil {
		text += ": it is a setting of topics"
		if syn := topicByName[name].Synonyms; len(syn) > 0 {
			text += "; their default for the broker is called " + syn[0].Name
		}
	} else if near := meantForListener(name); near != "" {
		text += ": did you mean " + near + "?"
	} else if near := meant(name); near != "" {
		text += ": did you mean " + near + "?"
	}
	return &Invalid{Name: name, Reason: text}
}

// readOnly returns the error for a setting that cannot change while the broker runs.
func readOnly(name string) error {
	instead := "set it in its configuration file"
	if strings.HasSuffix(name, "store.location") {
		instead = "a new certificate in the same file is reloaded within a minute, or at once if listener.name.NAME.ssl.keystore.location of this broker is set to the path that it has"
	}
	return invalid(name, "Cannot update these configs dynamically: %s is read when the broker starts: %s", shown(name), instead)
}

// goneFromTopics has advice for the topic settings of Kafka 3 that Kafka 4 refuses too.
var goneFromTopics = map[string]string{
	"message.downconversion.enable":       "leave it out, records are never converted",
	"message.format.version":              "leave it out, there is one format",
	"message.timestamp.difference.max.ms": "use message.timestamp.before.max.ms and message.timestamp.after.max.ms",
}

// unknownTopic returns the error for a topic setting that is not in the table.
func unknownTopic(name string) error {
	text := "Unknown topic config name: " + shown(name)
	if gone := goneFromTopics[name]; gone != "" {
		text += " (gone since Kafka 4: " + gone + ")"
	} else if near := Nearest(name, TopicNames()); near != "" {
		text += " (did you mean " + near + "?)"
	}
	return &Invalid{Name: name, Reason: text}
}
