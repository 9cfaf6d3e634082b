package millrace;

import kafkatests.Fence;

import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.acl.AclBinding;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.internals.KafkaFutureImpl;
import org.apache.kafka.common.message.DescribeLogDirsRequestData;
import org.apache.kafka.common.message.DescribeProducersRequestData;
import org.apache.kafka.common.message.DescribeProducersResponseData;
import org.apache.kafka.common.message.FetchResponseData;
import org.apache.kafka.common.message.MetadataResponseData.MetadataResponsePartition;
import org.apache.kafka.common.message.MetadataResponseData.MetadataResponseTopic;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.quota.ClientQuotaEntity;
import org.apache.kafka.common.quota.ClientQuotaFilter;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.common.requests.AbstractResponse;
import org.apache.kafka.common.requests.DescribeAclsRequest;
import org.apache.kafka.common.requests.DescribeAclsResponse;
import org.apache.kafka.common.requests.DescribeClientQuotasRequest;
import org.apache.kafka.common.requests.DescribeClientQuotasResponse;
import org.apache.kafka.common.requests.DescribeLogDirsRequest;
import org.apache.kafka.common.requests.DescribeLogDirsResponse;
import org.apache.kafka.common.requests.DescribeProducersRequest;
import org.apache.kafka.common.requests.DescribeProducersResponse;
import org.apache.kafka.common.requests.FetchRequest;
import org.apache.kafka.common.requests.FetchResponse;
import org.apache.kafka.common.requests.MetadataRequest;
import org.apache.kafka.common.requests.MetadataResponse;
import org.apache.kafka.common.requests.RequestHeader;

import java.io.DataInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.net.URL;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;

/** One Millrace process: its ports, its log, and what it answers when asked for metadata. */
final class Server {
    private static final Path BINARY = Path.of(System.getProperty("kafkatests.binary"));
    private static final long START_LIMIT_MS = 120_000;
    private static final long END_LIMIT_S = 60;

    final int id;
    final int port;
    final int raftPort;
    final int controllerPort;
    private final int adminPort;
    private final int[] further;
    private final List<Path> dirs;
    private final Path log;
    private final Optional<Access> access;
    /** The ports of further listeners, by name. */
    private final Map<String, Integer> listeners = new ConcurrentHashMap<>();
    private Process process;
    /** Where the output of the current process begins in the log. */
    private int logStart;

    /** A process with four ports, and further ones for its access. Without access its clients need no login. */
    Server(int id, int[] ports, List<Path> dirs, Path log, Optional<Access> access) {
        this.id = id;
        port = ports[0];
        raftPort = ports[1];
        adminPort = ports[2];
        controllerPort = ports[3];
        further = Arrays.copyOfRange(ports, 4, ports.length);
        this.dirs = dirs;
        this.log = log;
        this.access = access;
    }

    /** The port of a listener; the first one has all names that no other listener has. */
    int port(String listener) {
        return listeners.getOrDefault(listener, port);
    }

    /** One of the ports that the access asked for. */
    int further(int index) {
        return further[index];
    }

    /** Adds a listener, and lets this JVM's clients connect to it. */
    void listen(String listener, int port) {
        listeners.put(listener, port);
        Fence.open(port);
    }

    /** Lets clients connect to no port of this node any more. */
    void closeFence() {
        Fence.close(port);
        listeners.values().forEach(Fence::close);
    }

    boolean alive() {
        return process != null && process.isAlive();
    }

    /** Whether it has been started before. */
    boolean hasData() {
        return Files.exists(dirs.get(0).resolve("meta"));
    }

    /** The data directories, as the value of log.dirs. */
    String logDirs() {
        return dirs.stream().map(Path::toString).collect(Collectors.joining(","));
    }

    /** The data directory that has a replica. Of several, it is the one that the node names. */
    Path dirOf(TopicPartition tp) {
        if (dirs.size() == 1) {
            return dirs.get(0);
        }
        var request = new DescribeLogDirsRequest.Builder(new DescribeLogDirsRequestData().setTopics(null)).build();
        return ((DescribeLogDirsResponse) ask(ApiKeys.DESCRIBE_LOG_DIRS, request)).data().results().stream()
            .filter(dir -> dir.topics().stream().filter(t -> t.name().equals(tp.topic())).flatMap(t -> t.partitions().stream())
                .anyMatch(p -> p.partitionIndex() == tp.partition() && !p.isFutureKey()))
            .map(dir -> Path.of(dir.logDir())).findFirst().orElseThrow(() -> new AssertionError("Millrace " + id + " has no log of " + tp));
    }

    /** Starts the process with "standalone" or "raft-cluster" and the flags that follow it. */
    void launch(Path settings, String mode, List<String> flags) throws IOException {
        List<String> command = new ArrayList<>(List.of(BINARY.toString(), mode, "--node-id", "" + id, "--data-dir", logDirs(),
            "--admin-addr", "127.0.0.1:" + adminPort,
            "--ring-bytes", "64MiB", "--config", settings.toString()));
        command.addAll(flags);
        ProcessBuilder builder = new ProcessBuilder(command);
        builder.environment().keySet().removeIf(name -> name.startsWith("MILLRACE_"));
        builder.environment().put("MILLRACE_GUARD_DIR", ""); // no notes in the user's state directory
        builder.redirectErrorStream(true).redirectOutput(ProcessBuilder.Redirect.appendTo(log.toFile()));
        logStart = Files.exists(log) ? (int) Files.size(log) : 0;
        process = builder.start();
    }

    /** What the current process has printed. */
    String output() throws IOException {
        return Files.readString(log).substring(logStart);
    }

    /** Whether the current process has printed the text. */
    boolean printed(String text) {
        try {
            return Files.exists(log) && output().contains(text);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Waits until the process has printed the text; returns false if it ended before. */
    boolean awaitOutput(String text) throws IOException, InterruptedException {
        long end = System.currentTimeMillis() + START_LIMIT_MS;
        while (System.currentTimeMillis() < end) {
            boolean alive = process.isAlive();
            if (output().contains(text)) {
                return true;
            }
            if (!alive) {
                return false;
            }
            Thread.sleep(20);
        }
        throw new AssertionError("Millrace " + id + " did not print '" + text + "' within " + START_LIMIT_MS + " ms, see " + log);
    }

    /** Asks the process to end, without waiting for it. */
    void terminate() {
        if (alive()) {
            process.destroy();
        }
    }

    /** Ends the process with SIGKILL, about which awaitEnd does not complain. */
    void kill() {
        if (alive()) {
            process.destroyForcibly().onExit().join();
            process = null;
        }
    }

    /** Waits until the process has ended, and returns a complaint if it did not end in order. */
    Optional<String> awaitEnd() throws InterruptedException {
        if (process == null) {
            return Optional.empty();
        }
        Process ending = process;
        try {
            if (!ending.waitFor(END_LIMIT_S, TimeUnit.SECONDS)) {
                return Optional.of("Millrace " + id + " did not end within " + END_LIMIT_S + " s of SIGTERM");
            }
            // a process that has printed nothing yet cannot handle SIGTERM yet
            return ending.exitValue() == 0 || output().isEmpty() ? Optional.empty()
                : Optional.of("Millrace " + id + " ended with " + ending.exitValue() + ": " + lastLine());
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        } finally {
            ending.destroyForcibly();
            process = null;
        }
    }

    private String lastLine() {
        try {
            List<String> lines = Files.readAllLines(log);
            return lines.isEmpty() ? "no output" : lines.get(lines.size() - 1);
        } catch (IOException e) {
            return e.toString();
        }
    }

    /** This node's view of some topics, or of all if topics is null. */
    MetadataResponse metadata(List<String> topics) {
        MetadataRequest request = (topics == null ? MetadataRequest.Builder.allTopics()
            : new MetadataRequest.Builder(topics, false)).build((short) 12);
        return (MetadataResponse) ask(ApiKeys.METADATA, request);
    }

    /** The access rules that this node knows. */
    Set<AclBinding> acls(AclBindingFilter filter) {
        DescribeAclsResponse answer = (DescribeAclsResponse) ask(ApiKeys.DESCRIBE_ACLS, new DescribeAclsRequest.Builder(filter).build());
        return new HashSet<>(DescribeAclsResponse.aclBindings(answer.acls()));
    }

    /** What this node tells of its replica when a consumer fetches from it. */
    FetchResponseData.PartitionData fetch(TopicPartition tp) {
        short version = 12; // the last one that names topics
        FetchRequest request = FetchRequest.Builder.forConsumer(version, 0, 0,
            Map.of(tp, new FetchRequest.PartitionData(Uuid.ZERO_UUID, 0, -1, 1, Optional.empty()))).build(version);
        return ((FetchResponse) ask(ApiKeys.FETCH, request)).responseData(Map.of(), version).get(tp);
    }

    /** The producers that this node's replica knows. */
    List<DescribeProducersResponseData.ProducerState> producers(TopicPartition tp) {
        DescribeProducersRequestData question = new DescribeProducersRequestData();
        question.topics().add(new DescribeProducersRequestData.TopicRequest().setName(tp.topic()).setPartitionIndexes(List.of(tp.partition())));
        DescribeProducersResponse answer = (DescribeProducersResponse) ask(ApiKeys.DESCRIBE_PRODUCERS, new DescribeProducersRequest.Builder(question).build());
        return answer.data().topics().get(0).partitions().get(0).activeProducers();
    }

    /** The client quotas that this node knows. */
    Map<ClientQuotaEntity, Map<String, Double>> quotas() {
        KafkaFutureImpl<Map<ClientQuotaEntity, Map<String, Double>>> all = new KafkaFutureImpl<>();
        ((DescribeClientQuotasResponse) ask(ApiKeys.DESCRIBE_CLIENT_QUOTAS, new DescribeClientQuotasRequest.Builder(ClientQuotaFilter.all()).build())).complete(all);
        try {
            return all.get(); // it is complete
        } catch (InterruptedException | ExecutionException e) {
            throw new AssertionError("DescribeClientQuotas", e);
        }
    }

    private AbstractResponse ask(ApiKeys api, AbstractRequest request) {
        try (Socket socket = new Socket()) {
            socket.connect(new InetSocketAddress(InetAddress.getLoopbackAddress(), port), 10_000);
            socket.setSoTimeout(30_000);
            if (access.isPresent()) {
                access.get().login(socket);
            }
            return ask(socket, api, request);
        } catch (IOException e) {
            throw new UncheckedIOException(api + " to Millrace " + id, e);
        }
    }

    /** Sends a request and waits for its answer. */
    static AbstractResponse ask(Socket socket, ApiKeys api, AbstractRequest request) throws IOException {
        RequestHeader header = new RequestHeader(api, request.version(), "kafkatests", 1);
        ByteBuffer body = request.serializeWithHeader(header);
        ByteBuffer frame = ByteBuffer.allocate(4 + body.remaining()).putInt(body.remaining()).put(body);
        socket.getOutputStream().write(frame.array());
        DataInputStream in = new DataInputStream(socket.getInputStream());
        byte[] answer = new byte[in.readInt()];
        in.readFully(answer);
        return AbstractResponse.parseResponse(ByteBuffer.wrap(answer), header);
    }

    int brokersKnown() {
        return metadata(List.of()).data().brokers().size();
    }

    Optional<MetadataResponseTopic> topic(String name) {
        return metadata(List.of(name)).data().topics().stream()
            .filter(t -> t.errorCode() == Errors.NONE.code() && name.equals(t.name())).findFirst();
    }

    Optional<MetadataResponsePartition> partition(TopicPartition tp) {
        return topic(tp.topic()).flatMap(t -> t.partitions().stream().filter(p -> p.partitionIndex() == tp.partition()).findFirst());
    }

    /** The partition if this node is alive and has a replica of it. */
    Optional<MetadataResponsePartition> replica(TopicPartition tp) {
        return alive() ? partition(tp).filter(p -> p.replicaNodes().contains(id)) : Optional.empty();
    }

    /** How far this node has applied the cluster's metadata. */
    long metadataIndex() {
        return (long) metric("metadata_index");
    }

    /** The value of one of Millrace's metrics, 0 if it has none. */
    double metric(String name) {
        String prefix = "millrace_" + name + " ";
        try (var in = openMetrics()) {
            return new String(in.readAllBytes(), StandardCharsets.UTF_8).lines().filter(l -> l.startsWith(prefix))
                .mapToDouble(l -> Double.parseDouble(l.substring(prefix.length()))).findFirst().orElse(0);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private InputStream openMetrics() throws IOException {
        var connection = new URL("http://127.0.0.1:" + adminPort + "/metrics").openConnection();
        connection.setRequestProperty("Connection", "close"); // a kept connection starts a thread, which Kafka's tests report as a leak
        return connection.getInputStream();
    }

    /** Whether it votes on metadata and how many do is decided by {@link Cluster}; this names it for the others. */
    String raftPeer() {
        return id + "@127.0.0.1:" + raftPort;
    }

    /** Settings as the lines of a properties file, in the order of the map. */
    static void write(Path file, Map<String, String> settings) throws IOException {
        Files.write(file, settings.entrySet().stream().map(e -> escaped(e.getKey(), " :=#!") + "=" + escaped(e.getValue(), "")).toList());
    }

    private static String escaped(String text, String special) {
        StringBuilder result = new StringBuilder();
        for (char c : text.toCharArray()) {
            if (c == '\n') {
                result.append("\\n");
                continue;
            }
            if (c == '\\' || special.indexOf(c) >= 0 || c == ' ' && result.isEmpty()) {
                result.append('\\');
            }
            result.append(c);
        }
        return result.toString();
    }
}
