package org.apache.kafka.common.test;

import kafka.raft.KafkaRaftManager;
import kafka.server.BrokerServer;
import kafka.server.ControllerServer;

import millrace.Cluster;
import millrace.HarnessListeners;
import millrace.Skip;
import millrace.StandIns;

import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.security.auth.SecurityProtocol;
import org.apache.kafka.controller.Controller;
import org.apache.kafka.server.common.ApiMessageAndVersion;

import java.util.HashMap;
import java.util.Map;
import java.util.Optional;

/**
 * Stands before Kafka's class of this name on the class path: the clusters that the tests of Kafka Streams and Kafka
 * Connect embed are Millrace processes then.
 */
public class KafkaClusterTestKit implements AutoCloseable {
    private final TestKitNodes nodes;
    private final Cluster cluster;
    private final StandIns standIns;
    private final MockFaultHandler faults = new MockFaultHandler("faults");

    private KafkaClusterTestKit(TestKitNodes nodes, Map<String, String> settings) {
        this.nodes = nodes;
        Map<Integer, Map<String, String>> own = new HashMap<>();
        nodes.brokerNodes().forEach((id, node) -> own.put(id, node.propertyOverrides()));
        boolean secured = settings.getOrDefault("listener.security.protocol.map", "").matches(".*(SSL|SASL).*");
        cluster = new Cluster(nodes.brokerNodes().size(), new Cluster.Settings(settings, own),
            secured ? Optional.of(HarnessListeners.one(nodes.brokerListenerName().value(), settings, nodes.brokerNodes().keySet())) : Optional.empty());
        standIns = new StandIns(cluster, nodes.brokerListenerName().value(), settings);
    }

    /** Collects the settings of a cluster. */
    public static class Builder {
        private final TestKitNodes nodes;
        private final Map<String, String> settings = new HashMap<>();

        public Builder(TestKitNodes nodes) {
            this.nodes = nodes;
        }

        public Builder setConfigProp(String key, Object value) {
            settings.put(key, Cluster.text(value));
            return this;
        }

        public Builder setStandalone(boolean standalone) {
            return this;
        }

        public Builder setInitialVoterSet(Map<Integer, Uuid> voters) {
            throw Skip.internals("a choice of voters");
        }

        public Builder setDeleteOnClose(boolean delete) {
            return this;
        }

        public KafkaClusterTestKit build() {
            if (nodes.brokerListenerProtocol() != SecurityProtocol.PLAINTEXT) {
                throw Skip.missing("in these tests: listener of an embedded cluster with " + nodes.brokerListenerProtocol());
            }
            return new KafkaClusterTestKit(nodes, settings);
        }
    }

    /** Nothing to do: a Millrace process prepares its data directory itself. */
    public void format() {
    }

    public void startup() {
        cluster.start("embedded");
    }

    public void waitForReadyBrokers() throws InterruptedException {
        cluster.awaitBrokers();
    }

    public Admin admin() {
        return admin(Map.of());
    }

    public Admin admin(Map<String, Object> settings) {
        return admin(settings, false);
    }

    public Admin admin(Map<String, Object> settings, boolean usingControllers) {
        if (usingControllers) {
            return Admin.create(Map.of("bootstrap.controllers", bootstrapControllers()));
        }
        Map<String, Object> all = new HashMap<>(settings);
        all.put("bootstrap.servers", bootstrapServers());
        return Admin.create(all);
    }

    public String bootstrapServers() {
        return cluster.bootstrapServers(nodes.brokerListenerName().value());
    }

    public String bootstrapControllers() {
        return cluster.bootstrapControllers();
    }

    public Map<Integer, ControllerServer> controllers() {
        return standIns.controllers();
    }

    public Controller waitForActiveController() {
        return controllers().get(0).controller();
    }

    public Map<Integer, BrokerServer> brokers() {
        return standIns.brokers();
    }

    public Map<Integer, KafkaRaftManager<ApiMessageAndVersion>> raftManagers() {
        throw Skip.internals("raft managers");
    }

    public TestKitNodes nodes() {
        return nodes;
    }

    public MockFaultHandler fatalFaultHandler() {
        return faults;
    }

    public MockFaultHandler nonFatalFaultHandler() {
        return faults;
    }

    @Override
    public void close() {
        cluster.close();
    }
}
