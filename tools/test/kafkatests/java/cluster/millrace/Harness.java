package millrace;

import kafka.integration.KafkaServerTestHarness;
import kafka.server.BrokerServer;
import kafka.server.ControllerServer;
import kafka.server.KRaftQuorumImplementation;
import kafka.server.KafkaBroker;
import kafka.server.KafkaConfig;
import kafka.server.QuorumTestHarness;
import kafka.utils.TestInfoUtils;

import com.yammer.metrics.core.Gauge;
import com.yammer.metrics.core.MetricName;

import net.bytebuddy.ByteBuddy;
import net.bytebuddy.asm.Advice;
import net.bytebuddy.dynamic.loading.ClassReloadingStrategy;

import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.ScramCredentialInfo;
import org.apache.kafka.clients.admin.ScramMechanism;
import org.apache.kafka.clients.admin.UserScramCredentialUpsertion;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.metadata.storage.Formatter;
import org.apache.kafka.server.common.TransactionVersion;
import org.apache.kafka.server.metrics.KafkaYammerMetrics;

import org.junit.jupiter.api.TestInfo;

import java.nio.file.Path;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Properties;
import java.util.TreeMap;
import java.util.concurrent.ExecutionException;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

import scala.Option;
import scala.jdk.javaapi.CollectionConverters;

import static net.bytebuddy.matcher.ElementMatchers.named;
import static net.bytebuddy.matcher.ElementMatchers.takesArguments;

/**
 * Starts Millrace processes for the tests that extend Kafka's KafkaServerTestHarness, with the listeners, logins, certificates and
 * authorizer of the test's configuration.
 */
public final class Harness extends KRaftQuorumImplementation {
    private static final Pattern SCRAM = Pattern.compile("(SCRAM-SHA-\\d+)=\\[name=(.*),password=(.*)]");

    private final QuorumTestHarness test;
    private final String label;
    private final Map<String, String> controllers;
    private final List<String> users;
    private final TransactionVersion transactions;
    private final Map<Integer, Map<String, String>> configs = new HashMap<>();
    private Cluster cluster;
    private StandIns standIns;

    private Harness(QuorumTestHarness test, String label, Map<String, String> controllers, List<String> users, TransactionVersion transactions) {
        super(null, test.faultHandlerFactory(), null, null, "", test, test.faultHandler());
        this.test = test;
        this.label = label;
        this.controllers = controllers;
        this.users = users;
        this.transactions = transactions;
    }

    /** Changes the methods of Kafka's harness that begin and end a cluster. */
    public static void install() {
        new ByteBuddy().redefine(QuorumTestHarness.class)
            .visit(Advice.to(Beginning.class).on(named("newKRaftQuorum").and(takesArguments(2)))).make()
            .load(QuorumTestHarness.class.getClassLoader(), ClassReloadingStrategy.fromInstalledAgent());
        new ByteBuddy().redefine(KafkaServerTestHarness.class)
            .visit(Advice.to(Ending.class).on(named("tearDown"))).make()
            .load(KafkaServerTestHarness.class.getClassLoader(), ClassReloadingStrategy.fromInstalledAgent());
    }

    /** Stands in for the controller that Kafka starts before the brokers, and notes what the test wants of it. */
    public static KRaftQuorumImplementation begin(QuorumTestHarness test, TestInfo info, Properties more) {
        Map<String, String> controllers = text(CollectionConverters.asJava(test.kraftControllerConfigs(info)).get(0));
        controllers.putAll(text(more));
        controllers.keySet().removeAll(List.of("super.users", "authorizer.class.name")); // the brokers have their own
        Wishes wishes = new Wishes();
        test.addFormatterSettings(wishes);
        return new Harness(test, info.getTestMethod().map(m -> m.getName()).orElse("test"), controllers, wishes.users,
            TestInfoUtils.isTransactionV2Enabled(info) ? TransactionVersion.TV_2 : TransactionVersion.TV_1);
    }

    /** What a test sets before Kafka formats the controller's directory. */
    private static final class Wishes extends Formatter {
        private List<String> users = List.of();

        @Override
        public Formatter setScramArguments(List<String> arguments) {
            users = arguments;
            return this;
        }
    }

    private static Map<String, String> text(Map<?, ?> settings) {
        Map<String, String> all = new TreeMap<>();
        settings.forEach((key, value) -> all.put(key.toString(), Cluster.text(value)));
        return all;
    }

    @Override
    public KafkaBroker createBroker(KafkaConfig config, Time time, boolean startup, Option<String> threadNamePrefix) {
        if (time != Time.SYSTEM) {
            throw Skip.internals("a clock of the test's in the broker");
        }
        if (cluster == null) {
            startAll(config);
        }
        configs.put(config.brokerId(), text(config.originals())); // a broker that starts again may have a new one
        BrokerServer broker = standIns.broker(config);
        if (startup) {
            broker.startup();
        }
        return broker;
    }

    /** Starts the nodes at once, because one alone has no quorum. */
    private void startAll(KafkaConfig first) {
        List<KafkaConfig> all = test instanceof KafkaServerTestHarness harness ? CollectionConverters.asJava(harness.configs()) : List.of(first);
        all.forEach(c -> configs.put(c.brokerId(), text(c.originals())));
        cluster = new Cluster(Collections.min(configs.keySet()), all.size(), new Cluster.Settings(controllers, configs), Optional.of(new HarnessListeners(configs)));
        cluster.useDirs(test.getClass(), label, (id, folder) ->
            Stream.of(configs.get(id).getOrDefault("log.dirs", folder.toString()).split(",")).map(dir -> Path.of(dir).toAbsolutePath()).toList());
        standIns = new StandIns(cluster, "", Map.of());
        cluster.start(label);
        cluster.useTransactionVersion(transactions.featureLevel());
        KafkaYammerMetrics.defaultRegistry().newGauge(new MetricName("kafka.network", "SocketServer", "ExpiredConnectionsKilledCount"), new Gauge<Double>() {
            @Override
            public Double value() {
                return cluster.living().stream().mapToDouble(n -> n.metric("sessions_expired_total")).sum();
            }
        });
        if (!users.isEmpty()) {
            addUsers();
        }
    }

    private void addUsers() {
        try (Admin admin = cluster.admin()) {
            for (String user : users) {
                Matcher part = SCRAM.matcher(user);
                if (!part.matches()) {
                    throw new AssertionError("cannot read the user " + user);
                }
                admin.alterUserScramCredentials(List.of(new UserScramCredentialUpsertion(part.group(2),
                    new ScramCredentialInfo(ScramMechanism.fromMechanismName(part.group(1)), 4096), part.group(3)))).all().get();
            }
            cluster.awaitMetadata();
        } catch (InterruptedException | ExecutionException e) {
            throw new AssertionError("alterUserScramCredentials", e);
        }
    }

    @Override
    public ControllerServer controllerServer() {
        if (standIns == null) {
            throw Skip.internals("the controller before there are brokers");
        }
        return standIns.controller();
    }

    @Override
    public void shutdown() {
        if (cluster != null) {
            cluster.close();
        }
    }

    /** Ends all nodes at once, before Kafka's harness ends one after the other. */
    public static void end(QuorumTestHarness test) {
        if (test.implementation() instanceof Harness harness) {
            harness.shutdown();
        }
    }

    /** Comes before the body of the method, which does not run. */
    static final class Beginning {
        @Advice.OnMethodEnter(skipOn = Advice.OnNonDefaultValue.class)
        static KRaftQuorumImplementation enter(@Advice.This QuorumTestHarness test, @Advice.Argument(0) TestInfo info, @Advice.Argument(1) Properties more) {
            return Harness.begin(test, info, more);
        }

        @Advice.OnMethodExit
        static void exit(@Advice.Enter KRaftQuorumImplementation quorum, @Advice.Return(readOnly = false) KRaftQuorumImplementation result) {
            result = quorum; // this body becomes part of Kafka's class
        }
    }

    /** Comes before the body of the method. */
    static final class Ending {
        @Advice.OnMethodEnter
        static void enter(@Advice.This QuorumTestHarness test) {
            Harness.end(test);
        }
    }
}
