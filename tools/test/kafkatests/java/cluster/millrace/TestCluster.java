package millrace;

import kafka.server.ControllerServer;
import kafka.server.KafkaBroker;

import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.GroupProtocol;
import org.apache.kafka.common.acl.AccessControlEntry;
import org.apache.kafka.common.acl.AclBinding;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.security.auth.SecurityProtocol;
import org.apache.kafka.common.test.ClusterInstance;
import org.apache.kafka.common.test.api.ClusterConfig;
import org.apache.kafka.common.test.api.Type;
import org.apache.kafka.server.authorizer.Authorizer;
import org.apache.kafka.server.common.Feature;
import org.apache.kafka.server.fault.FaultHandlerException;

import java.util.Collection;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.ExecutionException;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/** The cluster that a test with the annotation ClusterTest sees. */
public final class TestCluster implements ClusterInstance {
    private final ClusterConfig config;
    private final Type type;
    private final String label;
    private final Cluster cluster;
    private final StandIns standIns;
    private Optional<Certificates> certificates = Optional.empty();
    private boolean started;
    private boolean stopped;

    /** Prepares a cluster for the test that label names. */
    public TestCluster(ClusterConfig config, Type type, String label) {
        this.config = config;
        this.type = type;
        this.label = label;
        String listener = clientListener().value();
        Map<String, String> settings = new HashMap<>(config.serverProperties());
        Optional<Access> access = Optional.empty();
        if (config.brokerSecurityProtocol() == SecurityProtocol.SASL_PLAINTEXT) {
            access = Optional.of(new Logins(listener));
        } else if (config.brokerSecurityProtocol() == SecurityProtocol.SSL) {
            certificates = Optional.of(new Certificates());
            certificates.get().server().forEach(settings::putIfAbsent);
            access = Optional.of(HarnessListeners.one(listener, Map.of("listener.security.protocol.map", listener + ":SSL"),
                IntStream.range(0, config.numBrokers()).boxed().toList()));
        }
        cluster = new Cluster(config.numBrokers(), new Cluster.Settings(settings, config.perServerOverrideProperties()), access);
        standIns = new StandIns(cluster, listener, config.serverProperties());
    }

    /** Gives the brokers as many data directories as the configuration has disks, if the test is about those. */
    public void useDisks(Class<?> test) {
        cluster.useDirs(test, label, (id, folder) -> IntStream.range(0, config.numDisksPerBroker()).mapToObj(n -> folder.resolve("disk" + n)).toList());
    }

    /** Ends the test as skipped if its configuration asks for something that Millrace does not have. */
    public void refuseWhatIsMissing() {
        if (config.brokerSecurityProtocol() == SecurityProtocol.SASL_SSL) {
            throw Skip.missing("in these tests: listener with " + config.brokerSecurityProtocol());
        }
        if (config.numBrokers() == 0) {
            throw Skip.internals("controllers without a broker");
        }
    }

    @Override
    public void start() {
        if (!started) {
            cluster.start(label);
            started = true;
            Optional.ofNullable(config.features().get(Feature.TRANSACTION_VERSION)).ifPresent(cluster::useTransactionVersion);
        }
    }

    @Override
    public boolean started() {
        return started;
    }

    @Override
    public void stop() {
        if (!stopped) {
            stopped = true;
            cluster.close();
        }
    }

    @Override
    public boolean stopped() {
        return stopped;
    }

    @Override
    public void shutdownBroker(int id) {
        cluster.shutDown(id);
    }

    @Override
    public void startBroker(int id) {
        cluster.start(id);
    }

    // The next three methods have no annotation Override, because Kafka 4.3 lacks some of them.

    public void restartBroker(int id, Map<String, Object> changes) {
        throw Skip.missing("in these tests: a restart with other settings");
    }

    public void restartBrokersWithSwappedClientListenerPorts(int one, int other) {
        throw Skip.missing("in these tests: brokers that swap their ports");
    }

    public Map<String, Object> setClientSslConfig(Map<String, Object> settings) {
        Map<String, Object> all = new HashMap<>(settings);
        certificates.ifPresent(c -> all.putAll(c.client()));
        return all;
    }

    /** Whether brokers had to go on without a quorum, which Kafka's tests have apart from the brokers. */
    public boolean quorumLost() {
        return cluster.quorumLost();
    }

    @Override
    public Optional<FaultHandlerException> firstFatalException() {
        return Optional.empty();
    }

    @Override
    public Optional<FaultHandlerException> firstNonFatalException() {
        return Optional.empty();
    }

    @Override
    public Type type() {
        return type;
    }

    @Override
    public ClusterConfig config() {
        return config;
    }

    @Override
    public ListenerName clientListener() {
        return config.brokerListenerName();
    }

    @Override
    public ListenerName controllerListenerName() {
        return config.controllerListenerName();
    }

    @Override
    public String bootstrapServers() {
        return certificates.isPresent() ? cluster.bootstrapServers(clientListener().value()) : cluster.bootstrapServers();
    }

    @Override
    public String bootstrapControllers() {
        return cluster.bootstrapControllers();
    }

    @Override
    public String clusterId() {
        return cluster.clusterId();
    }

    @Override
    public Set<Integer> brokerIds() {
        return new TreeSet<>(cluster.nodes().keySet());
    }

    @Override
    public Set<Integer> controllerIds() {
        return brokerIds();
    }

    @Override
    public List<Integer> brokerBoundPorts() {
        return cluster.nodes().values().stream().map(n -> n.port).toList();
    }

    @Override
    public List<Integer> controllerBoundPorts() {
        return cluster.nodes().keySet().stream().map(cluster::controllerPort).toList();
    }

    @Override
    public Set<GroupProtocol> supportedGroupProtocols() {
        try (Admin admin = admin()) {
            var group = admin.describeFeatures().featureMetadata().get().finalizedFeatures().get("group.version");
            return group != null && group.maxVersionLevel() > 0 ? Set.of(GroupProtocol.CLASSIC, GroupProtocol.CONSUMER) : Set.of(GroupProtocol.CLASSIC);
        } catch (InterruptedException | ExecutionException e) {
            throw new AssertionError("describeFeatures", e);
        }
    }

    @Override
    public void waitForReadyBrokers() throws InterruptedException {
        cluster.awaitBrokers();
    }

    @Override
    public void waitTopicCreation(String topic, int partitions) throws InterruptedException {
        cluster.awaitTopic(topic, partitions);
    }

    @Override
    public void waitTopicDeletion(String topic) throws InterruptedException {
        cluster.awaitNoTopic(topic);
    }

    @Override
    public void ensureConsistentMetadata() throws InterruptedException {
        cluster.awaitMetadata();
    }

    @Override
    public void ensureConsistentMetadata(Collection<KafkaBroker> brokers, Collection<ControllerServer> controllers) throws InterruptedException {
        cluster.awaitMetadata();
    }

    @Override
    public void createTopicWithAssignment(String topic, Map<Integer, List<Integer>> assignment) throws InterruptedException {
        try (Admin admin = admin()) {
            admin.createTopics(List.of(new NewTopic(topic, assignment)));
            waitTopicCreation(topic, assignment.size());
        }
    }

    @Override
    public List<Authorizer> authorizers() {
        throw Skip.internals("authorizers");
    }

    @Override
    public void waitAcls(AclBindingFilter filter, Collection<AccessControlEntry> entries) throws InterruptedException {
        try (Admin admin = admin()) {
            Cluster.await("these ACLs of " + filter + ": " + entries, () -> admin.describeAcls(filter).values().get().stream()
                .map(AclBinding::entry).collect(Collectors.toSet()).equals(Set.copyOf(entries)));
        }
        cluster.awaitMetadata();
    }

    @Override
    public Map<Integer, ControllerServer> controllers() {
        return standIns.controllers();
    }

    @Override
    public Map<Integer, KafkaBroker> brokers() {
        return new LinkedHashMap<>(standIns.brokers());
    }
}
