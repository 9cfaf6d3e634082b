package millrace;

import org.apache.kafka.common.config.internals.BrokerSecurityConfigs;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.security.auth.KafkaPrincipalBuilder;
import org.apache.kafka.common.security.auth.PlaintextAuthenticationContext;
import org.apache.kafka.common.security.auth.SecurityProtocol;
import org.apache.kafka.common.security.plain.PlainLoginModule;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.metadata.authorizer.StandardAuthorizer;

import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.stream.Collectors;

import javax.security.auth.login.AppConfigurationEntry;
import javax.security.auth.login.Configuration;

/**
 * The listeners that a test of Kafka's KafkaServerTestHarness asks for, after one of our own, through which the stand-ins ask as
 * a user who may do everything.
 */
public final class HarnessListeners implements Access {
    private static final String OWN = "KAFKATESTS";
    private static final String USER = "kafkatests";
    private static final String PASSWORD = "kafkatests-secret";
    private static final String BUILDER = BrokerSecurityConfigs.PRINCIPAL_BUILDER_CLASS_CONFIG;
    /** Rules that name clients with certificates as the principal builders of some tests do. */
    private static final Map<String, String> SAME_NAMES = Map.of(
        "kafka.api.SslEndToEndAuthorizationTest$TestPrincipalBuilder",
        "RULE:^O=A server,CN=.*$/server/,RULE:^O=A .*,CN=super-user$/server/,DEFAULT",
        "kafka.api.SslAdminIntegrationTest$TestPrincipalBuilder",
        "RULE:^O=A server,CN=.*$/server/,RULE:^O=A .*,CN=super-user$/server/,RULE:^O=A .*,CN=client$/client/,RULE:.*/ANONYMOUS/");
    /** The names that principal builders give to clients later in a test. */
    private static final Map<String, List<String>> LATER_NAMES = Map.of(
        "kafka.server.ControllerMutationQuotaTest$TestPrincipalBuilder", List.of("ThrottledPrincipal", "UnboundedPrincipal"));

    private final Map<Integer, Map<String, String>> configs;
    private final int ports;
    private final Map<Integer, Relay> relays = new HashMap<>();

    /** Reads the listeners of each node from its configuration, of which there may be a new one before the node's next start. */
    HarnessListeners(Map<Integer, Map<String, String>> configs) {
        this.configs = configs;
        ports = 2 * configs.values().stream().mapToInt(c -> names(c).size()).max().orElse(0); // half of them for relays
    }

    /** The same for brokers with one listener, whose protocol is in their common settings. */
    public static HarnessListeners one(String listener, Map<String, String> settings, Collection<Integer> brokers) {
        Map<String, String> config = new HashMap<>(settings);
        config.put("listeners", listener + "://localhost:0");
        return new HarnessListeners(brokers.stream().collect(Collectors.toMap(id -> id, id -> config)));
    }

    private static List<String> names(Map<String, String> config) {
        return Arrays.stream(config.getOrDefault("listeners", "PLAINTEXT://localhost:0").split(",")).map(l -> l.trim().replaceFirst("://.*", "")).toList();
    }

    private static SecurityProtocol protocol(Map<String, String> config, String listener) {
        return Arrays.stream(config.getOrDefault("listener.security.protocol.map", "").split(",")).filter(e -> e.startsWith(listener + ":"))
            .map(e -> SecurityProtocol.forName(e.substring(listener.length() + 1))).findFirst().orElseGet(() -> SecurityProtocol.forName(listener));
    }

    @Override
    public int ports() {
        return ports;
    }

    @Override
    public void complete(Map<String, String> settings, Server node) {
        if (settings.keySet().stream().anyMatch(k -> k.endsWith(BrokerSecurityConfigs.SASL_SERVER_CALLBACK_HANDLER_CLASS_CONFIG))) {
            throw Skip.differs("Java classes cannot be loaded: a callback handler checks the passwords");
        }
        List<String> listeners = new ArrayList<>(List.of(OWN + "://127.0.0.1:" + node.port));
        List<String> advertised = new ArrayList<>(List.of(OWN + "://localhost:" + node.port));
        List<String> protocols = new ArrayList<>(List.of(OWN + ":" + SecurityProtocol.SASL_PLAINTEXT));
        Map<String, String> config = configs.get(node.id);
        List<String> names = names(config);
        for (int i = 0; i < names.size(); i++) {
            String name = names.get(i);
            SecurityProtocol protocol = protocol(config, name);
            int port = node.further(2 * i);
            node.listen(name, port);
            advertised.add(name + "://localhost:" + port);
            String prefix = new ListenerName(name).configPrefix();
            String builder = settings.getOrDefault(prefix + BUILDER, settings.get(BUILDER));
            if (builder != null && protocol == SecurityProtocol.PLAINTEXT) {
                protocol = SecurityProtocol.SASL_PLAINTEXT;
                int behind = node.further(2 * i + 1);
                relays.computeIfAbsent(port, p -> new Relay(p, behind, () -> userOf(builder, name), PASSWORD));
                port = behind;
                Map<String, String> users = new HashMap<>(Map.of(userOf(builder, name), PASSWORD));
                LATER_NAMES.getOrDefault(builder, List.of()).forEach(user -> users.put(user, PASSWORD));
                logins(settings, prefix, users);
            } else if (builder != null) {
                String rules = SAME_NAMES.get(builder);
                if (rules == null || protocol != SecurityProtocol.SSL) {
                    throw Skip.differs("Java classes cannot be loaded: a principal builder names the clients");
                }
                settings.put(prefix + "ssl.principal.mapping.rules", rules);
            } else if (protocol == SecurityProtocol.SASL_PLAINTEXT || protocol == SecurityProtocol.SASL_SSL) {
                fromSystem(settings, prefix, name);
            }
            listeners.add(name + "://127.0.0.1:" + port);
            protocols.add(name + ":" + protocol);
        }
        settings.keySet().removeIf(k -> k.endsWith(BUILDER));
        settings.put("listeners", String.join(",", listeners));
        settings.put("advertised.listeners", String.join(",", advertised));
        settings.put("listener.security.protocol.map", String.join(",", protocols));
        logins(settings, new ListenerName(OWN).configPrefix(), Map.of(USER, PASSWORD));
        authorizer(settings);
    }

    /** Has clients of a listener log in with PLAIN, once. */
    private static void logins(Map<String, String> settings, String prefix, Map<String, String> users) {
        settings.put(prefix + "sasl.enabled.mechanisms", Logins.MECHANISM);
        settings.put(prefix + "plain.sasl.jaas.config", Logins.module(USER, PASSWORD, users));
        settings.put(prefix + "connections.max.reauth.ms", "0");
    }

    /** The name that a principal builder gives to clients of a listener without logins. */
    private static String userOf(String builder, String listener) {
        try {
            return Utils.newInstance(builder, KafkaPrincipalBuilder.class)
                .build(new PlaintextAuthenticationContext(InetAddress.getLoopbackAddress(), listener)).getName();
        } catch (ClassNotFoundException e) {
            throw new AssertionError(e);
        }
    }

    /** Takes the users that Kafka's broker finds in the JAAS configuration of its JVM. */
    private static void fromSystem(Map<String, String> settings, String prefix, String listener) {
        String kerberos = System.getProperty("java.security.krb5.conf"); // while a MiniKdc runs
        if (kerberos != null) {
            settings.put("millrace.kerberos.config.file", kerberos);
            settings.put("millrace.jaas.file", System.getProperty("java.security.auth.login.config"));
            return;
        }
        String key = prefix + "plain.sasl.jaas.config";
        if (settings.containsKey(key)) {
            return;
        }
        Configuration system = Configuration.getConfiguration();
        AppConfigurationEntry[] entries = system.getAppConfigurationEntry(listener.toLowerCase(Locale.ROOT) + ".KafkaServer");
        if (entries == null) {
            entries = system.getAppConfigurationEntry("KafkaServer");
        }
        if (entries != null) {
            Arrays.stream(entries).filter(e -> e.getLoginModuleName().equals(PlainLoginModule.class.getName())).findFirst().ifPresent(e ->
                settings.put(key, e.getLoginModuleName() + " required " + e.getOptions().entrySet().stream()
                    .map(o -> o.getKey() + "=\"" + o.getValue() + "\"").collect(Collectors.joining(" ")) + ";"));
        }
    }

    /** Lets our own user do everything. Tests extend the authorizer to watch it; Millrace's decides as its parent does. */
    private static void authorizer(Map<String, String> settings) {
        String name = settings.getOrDefault("authorizer.class.name", "");
        if (name.isEmpty()) {
            return;
        }
        try {
            if (StandardAuthorizer.class.isAssignableFrom(Class.forName(name))) {
                settings.put("authorizer.class.name", StandardAuthorizer.class.getName());
            }
        } catch (ClassNotFoundException e) {
            throw new AssertionError(e);
        }
        settings.merge("super.users", "User:" + USER, (had, own) -> had + ";" + own);
    }

    @Override
    public void login(Socket socket) throws IOException {
        Logins.login(socket, USER, PASSWORD);
    }

    @Override
    public Map<String, Object> client() {
        return Logins.client(USER, PASSWORD);
    }

    @Override
    public void close() {
        relays.values().forEach(Relay::close);
        relays.clear();
    }
}
