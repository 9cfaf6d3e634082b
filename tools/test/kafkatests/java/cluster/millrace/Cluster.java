package millrace;

import kafkatests.Fence;

import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.FeatureUpdate;
import org.apache.kafka.clients.admin.UpdateFeaturesOptions;
import org.apache.kafka.common.config.types.Password;
import org.apache.kafka.common.message.MetadataResponseData.MetadataResponseTopic;
import org.apache.kafka.server.common.TransactionVersion;

import org.opentest4j.TestAbortedException;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.BindException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BiFunction;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Millrace processes on loopback ports, numbered from 0 unless told otherwise: one as "standalone", several as "raft-cluster".
 *
 * <p>System properties: kafkatests.binary (Millrace), kafkatests.data (a folder for data), kafkatests.ports (FROM-TO),
 * and kafkatests.logs (the folder for the logs of the current test class).
 */
public final class Cluster {
    private static final long WAIT_LIMIT_MS = 120_000;
    private static final String CONTROLLER = "CONTROLLER";
    private static final int ATTEMPTS = 3;
    /** The longest time between two attempts of a client to connect again, reconnect.backoff.max.ms, and some more. */
    private static final long RECONNECT_MS = 1_300;
    private static final AtomicInteger NUMBER = new AtomicInteger();
    private static final AtomicInteger PORT = new AtomicInteger(new Random().nextInt(1 << 20)); // another run may use the same range
    /** Settings that name places and roles: this class gives them itself. */
    private static final Set<String> OURS = Set.of("listeners", "advertised.listeners", "listener.security.protocol.map",
        "inter.broker.listener.name", "security.inter.broker.protocol", "control.plane.listener.name", "log.dir", "log.dirs", "node.id", "broker.id", "process.roles", "metadata.log.dir",
        "controller.listener.names", "controller.quorum.voters", "controller.quorum.bootstrap.servers");
    /** Settings that Millrace refused at an earlier start in this JVM. */
    private static final Map<String, String> REFUSED = new ConcurrentHashMap<>();
    private static final Pattern COMPLAINT = Pattern.compile("server[^ ]*\\.properties:(\\d+): (.*)");
    private static final Pattern CLUSTER_ID = Pattern.compile("msg=serving .*cluster_id=(\\S+)");

    /** The settings of all nodes, and those of some. Those of a number from size on are a controller's, and each node is one. */
    public record Settings(Map<String, String> all, Map<Integer, Map<String, String>> own) {
    }

    private final int first;
    private final int size;
    private final Settings settings;
    private final Optional<Access> access;
    private final Map<Integer, Server> nodes = new TreeMap<>();
    private final List<String> complaints = new ArrayList<>();
    private BiFunction<Integer, Path, List<Path>> dirs = (id, folder) -> List.of(folder);
    private Path data;
    private boolean serving;
    private boolean quorumLost;
    private boolean controllerListener;
    /** All nodes were down, and some still are. */
    private boolean restartingAll;

    /** Prepares a cluster. Without access its nodes have one listener, whose clients need no login. */
    public Cluster(int size, Settings settings, Optional<Access> access) {
        this(0, size, settings, access);
    }

    /** The same with numbers that begin elsewhere. */
    Cluster(int first, int size, Settings settings, Optional<Access> access) {
        this.first = first;
        this.size = size;
        this.settings = settings;
        this.access = access;
    }

    /**
     * Gives the nodes of a test about log directories the ones that it asks for, from a node's id and its own folder. Other tests
     * get one directory, which starts faster.
     */
    void useDirs(Class<?> test, String label, BiFunction<Integer, Path, List<Path>> wanted) {
        if ((test.getName() + label).contains("LogDir")) {
            dirs = wanted;
        }
    }

    // ---------------------------------------------------------------- life

    public void start(String label) {
        for (int attempt = 1; ; attempt++) {
            try {
                tryStart(label);
                return;
            } catch (TestAbortedException | AssertionError e) {
                boolean again = attempt < ATTEMPTS && portTaken();
                close(!again);
                if (!again) {
                    throw e;
                }
            } catch (IOException | InterruptedException e) {
                close();
                throw new AssertionError("Millrace did not start", e);
            }
        }
    }

    private void tryStart(String label) throws IOException, InterruptedException {
        int number = NUMBER.incrementAndGet();
        data = Files.createTempDirectory(Files.createDirectories(Path.of(System.getProperty("kafkatests.data"))), "cluster");
        int each = 4 + access.map(Access::ports).orElse(0);
        int[] ports = freePorts(each * size);
        for (int i = 0; i < size; i++) {
            int id = first + i;
            Path log = logs().resolve(String.format("%03d-%s-broker%d.log", number, label, id));
            nodes.put(id, new Server(id, Arrays.copyOfRange(ports, each * i, each * (i + 1)), dirs.apply(id, data.resolve("node" + id)), log, access));
            Fence.open(ports[each * i]);
        }
        if (size > 1 && voters() == 1) {
            // The first of two nodes begins alone; its directory then becomes a cluster's, which the other one joins.
            launch(nodes.get(first));
            awaitServing(nodes.get(first));
            stop(first);
        }
        for (Server node : nodes.values()) {
            launch(node);
        }
        for (Server node : nodes.values()) {
            awaitServing(node);
        }
        serving = true;
        awaitBrokers();
    }

    /** Lowers transaction.version for a test of the older protocol, as an operator would. */
    void useTransactionVersion(short version) {
        if (version == TransactionVersion.TV_2.featureLevel()) {
            return;
        }
        try (Admin admin = admin()) {
            admin.updateFeatures(Map.of(TransactionVersion.FEATURE_NAME, new FeatureUpdate(version, FeatureUpdate.UpgradeType.SAFE_DOWNGRADE)),
                new UpdateFeaturesOptions()).all().get();
            awaitMetadata();
        } catch (InterruptedException | ExecutionException e) {
            throw new AssertionError("updateFeatures", e);
        }
    }

    /** Whether another process took a port between its choice and its use. */
    private boolean portTaken() {
        return nodes.values().stream().anyMatch(n -> n.printed("address already in use"));
    }

    /** Ends all nodes and removes their data; fails if one of them had not ended in order. */
    public void close() {
        close(true);
    }

    private void close(boolean complain) {
        nodes.values().forEach(Server::terminate);
        nodes.values().forEach(this::awaitEnd);
        nodes.values().forEach(Server::closeFence);
        access.ifPresent(Access::close);
        serving = false;
        if (data != null) {
            try (Stream<Path> files = Files.walk(data)) {
                files.sorted(Comparator.reverseOrder()).forEach(f -> f.toFile().delete());
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
            data = null;
        }
        String all = String.join("; ", complaints);
        complaints.clear();
        if (complain && !all.isEmpty()) {
            throw new AssertionError(all);
        }
    }

    /** Starts a node that has ended; one that runs goes on. */
    synchronized void start(int id) {
        if (node(id).alive()) {
            return;
        }
        restartingAll |= living().isEmpty();
        try {
            launch(node(id));
            restartingAll &= living().size() < size;
            if (quorum()) {
                awaitServing(node(id));
                // The ports of Kafka's test brokers are open while these start, so that clients are connected again by now.
                // A restart of all nodes waits once, because its consumers must poll again within their interval.
                if (!restartingAll) {
                    Thread.sleep(RECONNECT_MS);
                }
            }
        } catch (IOException | InterruptedException e) {
            throw new AssertionError("Millrace " + id + " did not start again", e);
        }
    }

    /** Ends a node in order. */
    synchronized void stop(int id) {
        node(id).terminate();
        awaitEnd(node(id));
        quorumLost |= serving && size > 1 && !quorum() && !living().isEmpty();
        if (quorumLost && voters() == 1) {
            throw Skip.noQuorum(); // the node that is left can do too little: the test would wait for minutes
        }
    }

    /**
     * Ends a node as the test's settings ask. Millrace's stop always hands over first, which takes seconds without a quorum:
     * where controlled.shutdown.enable is false, the process is killed instead.
     */
    synchronized void shutDown(int id) {
        if ("false".equals(settings(id).get("controlled.shutdown.enable"))) {
            node(id).kill();
        }
        stop(id);
    }

    boolean quorumLost() {
        return quorumLost;
    }

    private void awaitEnd(Server node) {
        boolean interrupted = Thread.interrupted();
        while (true) {
            try {
                node.awaitEnd().ifPresent(complaints::add);
                break;
            } catch (InterruptedException e) {
                interrupted = true;
            }
        }
        if (interrupted) {
            Thread.currentThread().interrupt();
        }
    }

    private static void awaitServing(Server node) throws IOException, InterruptedException {
        if (!node.awaitOutput("msg=serving ")) {
            throw new AssertionError("Millrace " + node.id + " did not start: " + node.output().lines().reduce((a, b) -> b).orElse("no output"));
        }
    }

    /** Starts one node without the settings that it refuses, and notes those in settings.txt. */
    private void launch(Server node) throws IOException, InterruptedException {
        Map<String, String> own = settings(node.id);
        if (own.getOrDefault("metric.reporters", "").contains("TelemetryPlugin")) { // the test would wait for minutes for what it receives
            throw Skip.internals("a metrics reporter inside the broker");
        }
        boolean alone = size == 1 || voters() == 1 && votes(node) && !node.hasData();
        List<String> flags = new ArrayList<>();
        access.ifPresent(a -> a.complete(own, node));
        if (controllerListener) {
            addControllerListener(own, node);
        } else if (access.isEmpty()) {
            flags.addAll(List.of("--kafka-port", "" + node.port, "--advertised-addr", "localhost"));
        }
        if (!alone) {
            flags.addAll(List.of("--raft-addr", "127.0.0.1:" + node.raftPort, "--cluster-secret-file", clusterSecret().toString()));
            if (voters() > 1 || !votes(node)) { // three or five nodes found a cluster, the others join it
                flags.addAll(List.of(votes(node) ? "--bootstrap" : "--join", "--peers",
                    nodes.values().stream().filter(n -> n != node && votes(n)).map(Server::raftPeer).collect(Collectors.joining(","))));
            }
        }
        if ("true".equals(own.get("remote.log.storage.system.enable"))) { // in place of Kafka's plugins
            flags.addAll(List.of("--tier", "file://" + Files.createDirectories(data.resolve("tier")).toAbsolutePath()));
        }
        Path file = data.resolve("server" + node.id + ".properties");
        while (true) {
            own.entrySet().removeIf(e -> REFUSED.containsKey(e.getKey() + "=" + e.getValue()));
            Server.write(file, own);
            node.launch(file, alone ? "standalone" : "raft-cluster", flags);
            if (node.awaitOutput("admin server is up")) { // its settings are fine
                return;
            }
            node.awaitEnd();
            if (!leaveOut(node.output(), List.copyOf(own.entrySet()))) {
                throw new AssertionError("Millrace " + node.id + " did not start: " + node.output().lines().findFirst().orElse("no output"));
            }
        }
    }

    /** The file with the secret of the cluster port, without which a node with TLS, SASL or an authorizer does not start. */
    private synchronized Path clusterSecret() throws IOException {
        Path file = data.resolve("cluster-secret");
        if (!Files.exists(file)) {
            Files.setPosixFilePermissions(Files.writeString(file, "kafkatests-secret"), PosixFilePermissions.fromString("rw-------"));
        }
        return file;
    }

    private static void addControllerListener(Map<String, String> own, Server node) {
        own.putIfAbsent("listeners", "PLAINTEXT://127.0.0.1:" + node.port);
        own.putIfAbsent("advertised.listeners", "PLAINTEXT://localhost:" + node.port);
        Map.of("listeners", CONTROLLER + "://127.0.0.1:" + node.controllerPort, "advertised.listeners", CONTROLLER + "://localhost:" + node.controllerPort,
            "listener.security.protocol.map", CONTROLLER + ":PLAINTEXT").forEach((key, entry) -> own.merge(key, entry, (had, more) -> had + "," + more));
        own.put("millrace.controller.listener.name", CONTROLLER);
        node.listen(CONTROLLER, node.controllerPort);
    }

    /** The port of a node's controller listener. Few tests need one, so the first call restarts the nodes with it. */
    synchronized int controllerPort(int id) {
        if (!controllerListener) {
            controllerListener = true;
            List<Server> running = living();
            running.forEach(Server::terminate);
            running.forEach(this::awaitEnd);
            try {
                for (Server node : running) {
                    launch(node);
                }
                for (Server node : running) {
                    awaitServing(node);
                }
                awaitBrokers();
            } catch (IOException | InterruptedException e) {
                throw new AssertionError("Millrace did not start with a controller listener", e);
            }
        }
        return node(id).controllerPort;
    }

    /** The value of bootstrap.controllers. */
    public String bootstrapControllers() {
        return nodes.values().stream().filter(this::votes).map(n -> "localhost:" + controllerPort(n.id)).collect(Collectors.joining(","));
    }

    /** Notes which settings, by their lines in the file, the output complains of. */
    private static boolean leaveOut(String output, List<Map.Entry<String, String>> lines) {
        Matcher complaint = COMPLAINT.matcher(output);
        boolean any = false;
        while (complaint.find()) {
            Map.Entry<String, String> line = lines.get(Integer.parseInt(complaint.group(1)) - 1);
            String why = complaint.group(2);
            if (OURS.contains(line.getKey())) { // without it the process would listen elsewhere
                throw new AssertionError("Millrace refused " + line.getKey() + "=" + line.getValue() + ": " + why);
            }
            if (why.contains("ssl.engine.factory.class")) { // no client could connect without it
                throw Skip.missing(why.replaceFirst(".*does not honour: ", "") + ": setting " + line.getKey());
            }
            REFUSED.put(line.getKey() + "=" + line.getValue(), why);
            note("left out " + line.getKey() + "=" + line.getValue() + ": " + why);
            any = true;
        }
        return any;
    }

    private Map<String, String> settings(int id) {
        // Kafka's defaults where a cluster of Millrace has safer ones on purpose
        Map<String, String> result = new TreeMap<>(Map.of("min.insync.replicas", "1", "default.replication.factor", "1"));
        result.putAll(settings.all);
        settings.own.forEach((who, own) -> {
            if (who >= first + size) {
                result.putAll(own);
            }
        });
        result.putAll(settings.own.getOrDefault(id, Map.of()));
        result.keySet().removeAll(OURS);
        return result;
    }

    /** A value as it stands in a configuration file. */
    public static String text(Object value) {
        return value instanceof Password secret ? secret.value()
            : value instanceof List<?> list ? list.stream().map(Object::toString).collect(Collectors.joining(",")) : value.toString();
    }

    private static Path logs() {
        return Path.of(System.getProperty("kafkatests.logs"));
    }

    private static void note(String line) {
        try {
            Files.writeString(logs().resolve("settings.txt"), line + "\n", StandardOpenOption.CREATE, StandardOpenOption.APPEND);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static int[] freePorts(int count) throws IOException {
        String[] range = System.getProperty("kafkatests.ports").split("-");
        int from = Integer.parseInt(range[0]);
        int ports = Integer.parseInt(range[1]) - from + 1;
        List<ServerSocket> held = new ArrayList<>();
        try {
            while (held.size() < count) {
                try {
                    held.add(new ServerSocket(from + Math.floorMod(PORT.getAndIncrement(), ports), 1, InetAddress.getLoopbackAddress()));
                } catch (BindException e) {
                    continue; // taken: try the next one
                }
            }
            return held.stream().mapToInt(ServerSocket::getLocalPort).toArray();
        } finally {
            for (ServerSocket socket : held) {
                socket.close();
            }
        }
    }

    // ---------------------------------------------------------------- facts

    private int voters() {
        return size >= 5 ? 5 : size >= 3 ? 3 : 1;
    }

    private boolean votes(Server node) {
        return node.id - first < voters();
    }

    private boolean quorum() {
        return nodes.values().stream().filter(n -> n.alive() && votes(n)).count() * 2 > voters();
    }

    Map<Integer, Server> nodes() {
        return nodes;
    }

    Server node(int id) {
        Server node = nodes.get(id);
        if (node == null) {
            throw new IllegalArgumentException("Unknown brokerId " + id);
        }
        return node;
    }

    List<Server> living() {
        return nodes.values().stream().filter(Server::alive).toList();
    }

    /** Where clients begin that do as the stand-ins do. */
    public String bootstrapServers() {
        return bootstrapServers("");
    }

    /** Where clients of a listener begin. */
    public String bootstrapServers(String listener) {
        return nodes.values().stream().map(n -> "localhost:" + n.port(listener)).collect(Collectors.joining(","));
    }

    /** A client that may do everything. */
    Admin admin() {
        Map<String, Object> config = new HashMap<>(access.map(Access::client).orElse(Map.of()));
        config.put("bootstrap.servers", bootstrapServers());
        return Admin.create(config);
    }

    String clusterId() {
        for (Server node : nodes.values()) {
            try {
                Matcher found = CLUSTER_ID.matcher(node.output());
                if (found.find()) {
                    return found.group(1);
                }
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        }
        throw new IllegalStateException("No broker has served yet");
    }

    // ---------------------------------------------------------------- waiting

    static void await(String what, Callable<Boolean> condition) throws InterruptedException {
        long end = System.currentTimeMillis() + WAIT_LIMIT_MS;
        Exception last = null;
        while (System.currentTimeMillis() < end) {
            try {
                if (condition.call()) {
                    return;
                }
                last = null;
            } catch (InterruptedException e) {
                throw e;
            } catch (Exception e) {
                last = e;
            }
            Thread.sleep(25);
        }
        throw new AssertionError("Not within " + WAIT_LIMIT_MS + " ms: " + what, last);
    }

    public void awaitBrokers() throws InterruptedException {
        await("every broker knows all that live", () -> living().stream().allMatch(n -> n.brokersKnown() == living().size()));
    }

    void awaitTopic(String topic, int partitions) throws InterruptedException {
        await("topic " + topic + " with " + partitions + " partitions everywhere", () -> living().stream()
            .allMatch(n -> n.topic(topic).map(MetadataResponseTopic::partitions).filter(p -> p.size() == partitions).isPresent()));
    }

    void awaitNoTopic(String topic) throws InterruptedException {
        await("topic " + topic + " gone everywhere", () -> living().stream().allMatch(n -> n.topic(topic).isEmpty()));
    }

    /** Waits until every node has applied what the furthest one has. */
    void awaitMetadata() throws InterruptedException {
        if (size > 1) {
            long newest = living().stream().mapToLong(Server::metadataIndex).max().orElse(0);
            await("metadata up to " + newest + " everywhere", () -> living().stream().allMatch(n -> n.metadataIndex() >= newest));
        }
    }
}
