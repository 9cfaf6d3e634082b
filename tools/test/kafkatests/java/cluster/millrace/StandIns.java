package millrace;

import kafka.cluster.Partition;
import kafka.network.SocketServer;
import kafka.raft.KafkaRaftManager;
import kafka.server.BrokerServer;
import kafka.server.ControllerServer;
import kafka.server.KafkaApis;
import kafka.server.KafkaConfig;
import kafka.server.ReplicaManager;
import kafka.server.SharedServer;

import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.common.Node;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.acl.AclBinding;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.internals.Plugin;
import org.apache.kafka.common.message.DescribeProducersResponseData.ProducerState;
import org.apache.kafka.common.message.MetadataResponseData.MetadataResponseBroker;
import org.apache.kafka.common.message.MetadataResponseData.MetadataResponsePartition;
import org.apache.kafka.common.message.MetadataResponseData.MetadataResponseTopic;
import org.apache.kafka.common.metrics.Gauge;
import org.apache.kafka.common.metrics.Metrics;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.security.scram.ScramCredential;
import org.apache.kafka.common.security.scram.internals.ScramMechanism;
import org.apache.kafka.common.security.token.delegation.internals.DelegationTokenCache;
import org.apache.kafka.controller.Controller;
import org.apache.kafka.coordinator.group.GroupCoordinator;
import org.apache.kafka.metadata.BrokerState;
import org.apache.kafka.metadata.KRaftMetadataCache;
import org.apache.kafka.metadata.LeaderAndIsr;
import org.apache.kafka.metadata.LeaderRecoveryState;
import org.apache.kafka.metadata.MetadataCache;
import org.apache.kafka.raft.LogOffsetMetadata;
import org.apache.kafka.raft.RaftLog;
import org.apache.kafka.security.CredentialProvider;
import org.apache.kafka.server.BrokerLifecycleManager;
import org.apache.kafka.server.authorizer.AclCreateResult;
import org.apache.kafka.server.authorizer.AclDeleteResult;
import org.apache.kafka.server.authorizer.Authorizer;
import org.apache.kafka.storage.internals.log.LogConfig;
import org.apache.kafka.storage.internals.log.LogManager;
import org.apache.kafka.storage.internals.log.ProducerStateEntry;
import org.apache.kafka.storage.internals.log.ProducerStateManager;
import org.apache.kafka.storage.internals.log.UnifiedLog;

import org.mockito.Mockito;

import java.io.File;
import java.util.AbstractMap;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Properties;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.function.BiFunction;
import java.util.stream.Collectors;
import java.util.stream.Stream;

import scala.Option;
import scala.jdk.javaapi.OptionConverters;

/**
 * Objects of Kafka's broker and controller classes that answer from outside what a request to Millrace can tell, and end
 * the test as skipped when it asks for more.
 */
public final class StandIns {
    private final Cluster cluster;
    private final String listener;
    private final Map<String, String> settings;
    private final Map<Integer, BrokerServer> brokers = new LinkedHashMap<>();

    /** Stands in for the brokers of a cluster whose tests call the clients' listener by this name. */
    public StandIns(Cluster cluster, String listener, Map<String, String> settings) {
        this.cluster = cluster;
        this.listener = listener;
        this.settings = settings;
    }

    static <T> T standIn(Class<T> type, String name, BiFunction<String, Object[], Object> answers) {
        return Mockito.mock(type, Mockito.withSettings().stubOnly().defaultAnswer(call -> {
            String method = call.getMethod().getName();
            Object answer = method.equals("toString") ? name : answers.apply(method, call.getArguments());
            // Kafka moves classes from Scala to Java from release to release.
            return answer instanceof Option<?> option && call.getMethod().getReturnType() == Optional.class ? OptionConverters.toJava(option) : answer;
        }));
    }

    private static <T> Option<T> option(Optional<T> value) {
        return Option.apply(value.orElse(null));
    }

    /** Loops over all controllers have nothing to do; the one that is asked for by its number knows the topics. */
    public Map<Integer, ControllerServer> controllers() {
        return new AbstractMap<>() {
            @Override
            public Set<Map.Entry<Integer, ControllerServer>> entrySet() {
                return Collections.emptySet();
            }

            @Override
            public ControllerServer get(Object id) {
                return controller();
            }

            @Override
            public Set<Integer> keySet() {
                return cluster.nodes().keySet();
            }
        };
    }

    ControllerServer controller() {
        Controller topics = standIn(Controller.class, "controller", (method, args) -> {
            if (method.equals("findAllTopicIds")) {
                return CompletableFuture.completedFuture(cluster.living().get(0).metadata(null).data().topics().stream()
                    .collect(Collectors.toMap(MetadataResponseTopic::name, MetadataResponseTopic::topicId)));
            }
            if (method.equals("isActive")) {
                return true;
            }
            throw Skip.internals("Controller." + method);
        });
        return standIn(ControllerServer.class, "controller", (method, args) -> switch (method) {
            case "controller" -> topics;
            case "quotaManagers" -> Quotas.managers(cluster.living().get(0));
            case "authorizerPlugin" -> authorizer(cluster.living().get(0));
            case "raftManager" -> standIn(KafkaRaftManager.class, "raft", (m, a) -> {
                if (m.equals("raftLog")) {
                    return metadataLog();
                }
                throw Skip.internals("KafkaRaftManager." + m);
            });
            case "socketServer" -> standIn(SocketServer.class, "socket server", (m, a) -> switch (m) {
                // Tests with a parent class only send admin requests there, as the user that the relay of their listener logs in.
                case "boundPort" -> listener.isEmpty() ? cluster.living().get(0).port("PLAINTEXT") : cluster.controllerPort(cluster.living().get(0).id);
                default -> throw Skip.internals("SocketServer." + m);
            });
            default -> throw Skip.internals("ControllerServer." + method);
        });
    }

    /** Tests ask for the end of this log to wait until every broker has reached it. */
    private RaftLog metadataLog() {
        return standIn(RaftLog.class, "metadata log", (method, args) -> {
            if (!method.equals("endOffset")) {
                throw Skip.internals("RaftLog." + method);
            }
            try {
                cluster.awaitMetadata();
            } catch (InterruptedException e) {
                throw new AssertionError("interrupted", e);
            }
            return new LogOffsetMetadata(0);
        });
    }

    /** The access rules that one node knows. */
    @SuppressWarnings("unchecked")
    private Option<Plugin<Authorizer>> authorizer(Server node) {
        Authorizer authorizer = standIn(Authorizer.class, "authorizer", (method, args) -> {
            if (method.equals("acls")) {
                return node.acls((AclBindingFilter) args[0]);
            }
            try (Admin admin = cluster.admin()) {
                switch (method) {
                    case "createAcls" -> {
                        List<AclBinding> rules = (List<AclBinding>) args[1];
                        admin.createAcls(rules).all().get();
                        return rules.stream().map(r -> CompletableFuture.completedFuture(AclCreateResult.SUCCESS)).toList();
                    }
                    case "deleteAcls" -> {
                        List<AclBindingFilter> filters = (List<AclBindingFilter>) args[1];
                        admin.deleteAcls(filters).all().get();
                        return filters.stream().map(f -> CompletableFuture.completedFuture(new AclDeleteResult(List.of()))).toList();
                    }
                    default -> throw Skip.internals("Authorizer." + method);
                }
            } catch (InterruptedException | ExecutionException e) {
                throw new AssertionError(method, e);
            }
        });
        return Option.apply(Plugin.wrapInstance(authorizer, null, "authorizer"));
    }

    /** The users that all nodes know, without their keys. */
    private CredentialProvider credentials() {
        CredentialProvider all = new CredentialProvider(ScramMechanism.mechanismNames(), null);
        try (Admin admin = cluster.admin()) {
            cluster.awaitMetadata();
            admin.describeUserScramCredentials().all().get().forEach((user, has) -> has.credentialInfos().forEach(c ->
                all.credentialCache.cache(c.mechanism().mechanismName(), ScramCredential.class).put(user, new ScramCredential(null, null, null, c.iterations()))));
        } catch (InterruptedException | ExecutionException e) {
            throw new AssertionError("describeUserScramCredentials", e);
        }
        return all;
    }

    /** Metrics about quotas and logins under Kafka's names. */
    private static Metrics metrics(Server node) {
        Metrics all = new Metrics();
        Map.of("successful-authentication-total", "logins_total", "failed-authentication-total", "logins_failed_total",
            "expired-connections-killed-count", "sessions_expired_total").forEach((theirs, ours) ->
                all.addMetric(all.metricName(theirs, "socket-server-metrics"), (Gauge<Double>) (config, now) -> node.metric(ours)));
        return Quotas.addTimes(all, node);
    }

    public Map<Integer, BrokerServer> brokers() {
        cluster.nodes().forEach((id, node) -> brokers.computeIfAbsent(id, any -> broker(node)));
        return brokers;
    }

    private BrokerServer broker(Server node) {
        return broker(node, config(node));
    }

    /** Stands in for the broker with a configuration that names its listeners. */
    BrokerServer broker(KafkaConfig config) {
        return broker(cluster.node(config.brokerId()), config);
    }

    private BrokerServer broker(Server node, KafkaConfig config) {
        return standIn(BrokerServer.class, "Millrace " + node.id, (method, args) -> switch (method) {
            case "config" -> config;
            case "metrics" -> metrics(node);
            case "quotaManagers" -> Quotas.managers(node);
            case "authorizerPlugin" -> authorizer(node);
            case "lifecycleManager" -> standIn(BrokerLifecycleManager.class, "life", (m, a) -> {
                if (m.equals("initialUnfenceFuture")) {
                    return CompletableFuture.completedFuture(null); // the cluster has started
                }
                throw Skip.internals("BrokerLifecycleManager." + m);
            });
            case "dataPlaneRequestProcessor" -> standIn(KafkaApis.class, "APIs", (m, a) -> switch (m) {
                case "authorizerPlugin" -> authorizer(node);
                case "metadataCache" -> metadata(node);
                case "quotas" -> Quotas.managers(node);
                case "clusterId" -> cluster.clusterId();
                default -> throw Skip.internals("KafkaApis." + m);
            });
            case "clusterId" -> cluster.clusterId();
            case "boundPort" -> node.port(((ListenerName) args[0]).value());
            case "isShutdown" -> !node.alive();
            case "brokerState" -> node.alive() ? BrokerState.RUNNING : BrokerState.SHUTTING_DOWN;
            case "shutdown" -> {
                cluster.stop(node.id);
                yield null;
            }
            case "awaitShutdown" -> null;
            case "startup" -> {
                cluster.start(node.id);
                yield null;
            }
            case "metadataCache" -> metadata(node);
            case "credentialProvider" -> credentials();
            case "tokenCache" -> standIn(DelegationTokenCache.class, "tokens", (m, a) -> {
                if (m.equals("tokens")) { // tests only count them
                    return Collections.nCopies((int) node.metric("delegation_tokens"), null);
                }
                throw Skip.internals("DelegationTokenCache." + m);
            });
            case "socketServer" -> standIn(SocketServer.class, "socket server", (m, a) -> {
                if (m.equals("boundPort")) {
                    return node.port(((ListenerName) a[0]).value());
                }
                throw Skip.internals("SocketServer." + m);
            });
            case "logManager" -> logs(node);
            case "replicaManager" -> standIn(ReplicaManager.class, "replicas", (m, a) -> switch (m) {
                case "onlinePartition" -> partition(node, (TopicPartition) a[0]);
                case "localLog" -> log(node, (TopicPartition) a[0]);
                case "logManager" -> logs(node);
                default -> throw Skip.internals("ReplicaManager." + m);
            });
            case "groupCoordinator" -> standIn(GroupCoordinator.class, "groups", (m, a) -> {
                if (m.equals("groupMetadataTopicConfigs")) {
                    Properties compacted = new Properties();
                    compacted.put("cleanup.policy", "compact");
                    return compacted;
                }
                throw Skip.internals("GroupCoordinator." + m);
            });
            case "sharedServer" -> standIn(SharedServer.class, "shared", (m, a) -> {
                if (m.equals("loader")) {
                    return null; // loops that wait for its offset take that as done
                }
                throw Skip.internals("SharedServer." + m);
            });
            default -> throw Skip.internals("KafkaBroker." + method);
        });
    }

    private Option<Partition> partition(Server node, TopicPartition tp) {
        return option(node.replica(tp).map(p -> standIn(Partition.class, "partition", (method, args) -> switch (method) {
            case "leaderIdIfLocal" -> option(Optional.of((Object) p.leaderId()).filter(leader -> leader.equals(node.id)));
            case "leaderLogIfLocal" -> p.leaderId() == node.id ? log(node, tp) : Option.empty();
            case "leaderReplicaIdOpt" -> option(Optional.of((Object) p.leaderId()));
            case "getLeaderEpoch" -> p.leaderEpoch();
            default -> throw Skip.internals("Partition." + method);
        })));
    }

    private LogManager logs(Server node) {
        return standIn(LogManager.class, "logs", (method, args) -> switch (method) {
            case "getLog" -> log(node, (TopicPartition) args[0]);
            case "getLog$default$2" -> false; // Scala asks for the value of a parameter that the test leaves out
            default -> throw Skip.internals("LogManager." + method);
        });
    }

    /** A log is there where the node itself tells of a replica. Its high watermark is what the leader tells. */
    private Option<UnifiedLog> log(Server node, TopicPartition tp) {
        return option(node.replica(tp).map(p -> standIn(UnifiedLog.class, "log of " + tp, (method, args) -> switch (method) {
            case "highWatermark" -> latest(tp);
            case "logStartOffset" -> node.fetch(tp).logStartOffset();
            case "logEndOffset" -> node.fetch(tp).highWatermark(); // tests compare it when all replicas have all records
            case "config" -> config(tp.topic());
            case "dir" -> new File(node.dirOf(tp).toFile(), tp.toString());
            case "producerStateManager" -> standIn(ProducerStateManager.class, "producers", (m, a) -> {
                if (m.equals("activeProducers")) {
                    return node.producers(tp).stream().collect(Collectors.toMap(ProducerState::producerId, StandIns::entry));
                }
                throw Skip.internals("ProducerStateManager." + m);
            });
            default -> throw Skip.internals("UnifiedLog." + method);
        })));
    }

    private long latest(TopicPartition tp) {
        try (Admin admin = cluster.admin()) {
            return admin.listOffsets(Map.of(tp, OffsetSpec.latest())).partitionResult(tp).get().offset();
        } catch (InterruptedException | ExecutionException e) {
            throw new AssertionError("listOffsets", e);
        }
    }

    /** What brokers tell of a topic's settings. */
    private Stream<ConfigEntry> settings(String topic) {
        ConfigResource resource = new ConfigResource(ConfigResource.Type.TOPIC, topic);
        try (Admin admin = cluster.admin()) {
            return admin.describeConfigs(List.of(resource)).all().get().get(resource).entries().stream();
        } catch (InterruptedException | ExecutionException e) {
            throw new AssertionError("describeConfigs", e);
        }
    }

    private LogConfig config(String topic) {
        return new LogConfig(settings(topic).filter(e -> e.value() != null && LogConfig.configNames().contains(e.name()))
            .collect(Collectors.toMap(ConfigEntry::name, ConfigEntry::value)));
    }

    /** The settings that a topic does not have from its brokers. */
    private Properties overrides(String topic) {
        Properties own = new Properties();
        settings(topic).filter(e -> e.source() == ConfigEntry.ConfigSource.DYNAMIC_TOPIC_CONFIG).forEach(e -> own.put(e.name(), e.value()));
        return own;
    }

    private static ProducerStateEntry entry(ProducerState p) {
        return new ProducerStateEntry(p.producerId(), (short) p.producerEpoch(), p.coordinatorEpoch(), p.lastTimestamp(),
            p.currentTxnStartOffset() < 0 ? OptionalLong.empty() : OptionalLong.of(p.currentTxnStartOffset()));
    }

    private KafkaConfig config(Server node) {
        Properties p = new Properties();
        p.putAll(settings);
        p.put("process.roles", "broker,controller");
        p.put("node.id", "" + node.id);
        p.put("controller.quorum.voters", node.id + "@localhost:" + node.raftPort);
        p.put("controller.listener.names", "CONTROLLER");
        p.put("listeners", listener + "://localhost:" + node.port + ",CONTROLLER://localhost:" + node.raftPort);
        p.put("inter.broker.listener.name", listener);
        p.put("listener.security.protocol.map", listener + ":PLAINTEXT,CONTROLLER:PLAINTEXT");
        p.put("log.dirs", node.logDirs());
        p.putIfAbsent("unstable.api.versions.enable", "false");
        return KafkaConfig.fromProps(p, false);
    }

    private MetadataCache metadata(Server node) {
        return standIn(KRaftMetadataCache.class, "metadata of Millrace " + node.id, (method, args) -> switch (method) {
            case "numPartitions" -> node.topic((String) args[0]).map(t -> t.partitions().size());
            case "getAllTopics" -> node.metadata(null).data().topics().stream().map(MetadataResponseTopic::name).collect(Collectors.toSet());
            case "topicConfig" -> overrides((String) args[0]);
            case "getTopicId" -> node.topic((String) args[0]).map(MetadataResponseTopic::topicId).orElse(Uuid.ZERO_UUID);
            case "contains" -> args[0] instanceof TopicPartition tp ? node.partition(tp).isPresent() : node.topic((String) args[0]).isPresent();
            case "getLeaderAndIsr" -> node.partition(new TopicPartition((String) args[0], (Integer) args[1]))
                .map(p -> new LeaderAndIsr(p.leaderId(), p.leaderEpoch(), p.isrNodes(), LeaderRecoveryState.RECOVERED, 0));
            case "getPartitionLeaderEndpoint" -> {
                Server asked = node.alive() ? node : cluster.living().get(0); // tests ask brokers that they have stopped, too
                yield asked.partition(new TopicPartition((String) args[0], (Integer) args[1])).flatMap(p -> Optional.ofNullable(nodes(asked).get(p.leaderId())));
            }
            case "getPartitionReplicaEndpoints" -> {
                Map<Integer, Node> living = nodes(node);
                living.keySet().retainAll(node.partition((TopicPartition) args[0]).map(MetadataResponsePartition::replicaNodes).orElse(List.of()));
                yield living;
            }
            case "getAliveBrokerNodes", "getBrokerNodes" -> List.copyOf(nodes(node).values());
            case "hasAliveBroker" -> node.metadata(List.of()).data().brokers().stream().anyMatch(b -> args[0].equals(b.nodeId()));
            default -> throw Skip.internals("MetadataCache." + method);
        });
    }
    /** The brokers that a node takes for alive, by number. */
    private static Map<Integer, Node> nodes(Server node) {
        return node.metadata(List.of()).data().brokers().stream()
            .collect(Collectors.toMap(MetadataResponseBroker::nodeId, b -> new Node(b.nodeId(), b.host(), b.port(), b.rack())));
    }
}
