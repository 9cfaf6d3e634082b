package kafkatests;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.net.InetAddress;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.acl.AclOperation;
import org.apache.kafka.common.acl.AclPermissionType;
import org.apache.kafka.common.metrics.Metrics;
import org.apache.kafka.common.metrics.internals.PluginMetricsImpl;
import org.apache.kafka.common.resource.PatternType;
import org.apache.kafka.common.resource.ResourcePattern;
import org.apache.kafka.common.resource.ResourceType;
import org.apache.kafka.common.security.auth.KafkaPrincipal;
import org.apache.kafka.common.security.auth.SecurityProtocol;
import org.apache.kafka.metadata.authorizer.StandardAcl;
import org.apache.kafka.metadata.authorizer.StandardAuthorizer;
import org.apache.kafka.server.authorizer.Action;
import org.apache.kafka.server.authorizer.AuthorizableRequestContext;
import org.apache.kafka.server.authorizer.AuthorizationResult;

/**
 * Asks Kafka's own authorizer. Each line of the input has fields with tabs between: an order and what it needs. "end" is answered with a
 * line that has 1 (allowed) or 0 for each question since the last one.
 */
public final class Decisions {
    private record Client(KafkaPrincipal principal, InetAddress clientAddress) implements AuthorizableRequestContext {
        static Client of(String principal, String address) throws Exception {
            return new Client(new KafkaPrincipal("User", principal.substring("User:".length())), InetAddress.getByName(address));
        }

        @Override
        public String listenerName() {
            return "SASL_SSL";
        }

        @Override
        public SecurityProtocol securityProtocol() {
            return SecurityProtocol.SASL_SSL;
        }

        @Override
        public int requestType() {
            return 0;
        }

        @Override
        public int requestVersion() {
            return 0;
        }

        @Override
        public String clientId() {
            return "";
        }

        @Override
        public int correlationId() {
            return 0;
        }
    }

    public static void main(String[] args) throws Exception {
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        PrintStream out = new PrintStream(System.out, true, StandardCharsets.UTF_8);
        StandardAuthorizer authorizer = new StandardAuthorizer();
        authorizer.withPluginMetrics(new PluginMetricsImpl(new Metrics(), Map.of()));
        authorizer.completeInitialLoad();
        Map<Uuid, StandardAcl> rules = new HashMap<>();
        StringBuilder answers = new StringBuilder();
        for (String line = in.readLine(); line != null; line = in.readLine()) {
            String[] f = line.split("\t", -1);
            switch (f[0]) {
                case "settings" -> {
                    authorizer.configure(Map.of("super.users", f[1], "allow.everyone.if.no.acl.found", f[2]));
                    rules.clear();
                }
                case "rule" -> rules.put(Uuid.randomUuid(), new StandardAcl(ResourceType.fromCode(code(f[1])), f[3], PatternType.fromCode(code(f[2])),
                    f[4], f[5], AclOperation.fromCode(code(f[6])), AclPermissionType.fromCode(code(f[7]))));
                case "load" -> authorizer.loadSnapshot(rules);
                case "may" -> {
                    ResourcePattern resource = new ResourcePattern(ResourceType.fromCode(code(f[4])), f[5], PatternType.LITERAL);
                    Action action = new Action(AclOperation.fromCode(code(f[3])), resource, 1, false, false);
                    answers.append(bit(authorizer.authorize(Client.of(f[1], f[2]), List.of(action)).get(0)));
                }
                case "some" -> answers.append(bit(authorizer.authorizeByResourceType(Client.of(f[1], f[2]), AclOperation.fromCode(code(f[3])),
                    ResourceType.fromCode(code(f[4])))));
                case "end" -> {
                    out.println(answers);
                    answers.setLength(0);
                }
                default -> throw new IllegalArgumentException(line);
            }
        }
    }

    private static byte code(String text) {
        return Byte.parseByte(text);
    }

    private static char bit(AuthorizationResult result) {
        return result == AuthorizationResult.ALLOWED ? '1' : '0';
    }
}
