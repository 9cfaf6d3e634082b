package millrace;

import org.apache.kafka.common.message.SaslAuthenticateRequestData;
import org.apache.kafka.common.message.SaslHandshakeRequestData;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.SaslAuthenticateRequest;
import org.apache.kafka.common.requests.SaslAuthenticateResponse;
import org.apache.kafka.common.requests.SaslHandshakeRequest;
import org.apache.kafka.common.security.auth.SecurityProtocol;
import org.apache.kafka.common.test.JaasUtils;
import org.apache.kafka.security.JaasModule;

import java.io.IOException;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.util.Map;

/** The listener of a cluster whose clients log in: with PLAIN, as one of the two users that Kafka's tests know. */
record Logins(String listener) implements Access {
    static final String MECHANISM = "PLAIN";

    @Override
    public void complete(Map<String, String> settings, Server node) {
        settings.put("listeners", listener + "://127.0.0.1:" + node.port);
        settings.put("advertised.listeners", listener + "://localhost:" + node.port);
        settings.put("listener.security.protocol.map", listener + ":" + SecurityProtocol.SASL_PLAINTEXT);
        settings.putIfAbsent("sasl.enabled.mechanisms", MECHANISM);
        settings.putIfAbsent("sasl.jaas.config", module(JaasUtils.KAFKA_PLAIN_ADMIN, JaasUtils.KAFKA_PLAIN_ADMIN_PASSWORD,
            Map.of(JaasUtils.KAFKA_PLAIN_ADMIN, JaasUtils.KAFKA_PLAIN_ADMIN_PASSWORD, JaasUtils.KAFKA_PLAIN_USER1, JaasUtils.KAFKA_PLAIN_USER1_PASSWORD)));
        settings.putIfAbsent("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer");
        settings.putIfAbsent("super.users", "User:" + JaasUtils.KAFKA_PLAIN_ADMIN);
    }

    @Override
    public void login(Socket socket) throws IOException {
        login(socket, JaasUtils.KAFKA_PLAIN_ADMIN, JaasUtils.KAFKA_PLAIN_ADMIN_PASSWORD);
    }

    @Override
    public Map<String, Object> client() {
        return client(JaasUtils.KAFKA_PLAIN_ADMIN, JaasUtils.KAFKA_PLAIN_ADMIN_PASSWORD);
    }

    /** The login module of a server that knows some users, or of a client. */
    static String module(String user, String password, Map<String, String> users) {
        return JaasModule.plainLoginModule(user, password, false, users).toString().replaceAll("\\s+", " ");
    }

    static Map<String, Object> client(String user, String password) {
        return Map.of("security.protocol", SecurityProtocol.SASL_PLAINTEXT.name, "sasl.mechanism", MECHANISM,
            "sasl.jaas.config", module(user, password, Map.of()));
    }

    static void login(Socket socket, String user, String password) throws IOException {
        Server.ask(socket, ApiKeys.SASL_HANDSHAKE, new SaslHandshakeRequest.Builder(new SaslHandshakeRequestData().setMechanism(MECHANISM)).build((short) 1));
        byte[] token = ("\0" + user + "\0" + password).getBytes(StandardCharsets.UTF_8);
        SaslAuthenticateResponse answer = (SaslAuthenticateResponse) Server.ask(socket, ApiKeys.SASL_AUTHENTICATE,
            new SaslAuthenticateRequest.Builder(new SaslAuthenticateRequestData().setAuthBytes(token)).build((short) 2));
        if (answer.error() != Errors.NONE) {
            throw new IOException("login: " + answer.errorMessage());
        }
    }
}
