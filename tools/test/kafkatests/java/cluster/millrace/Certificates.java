package millrace;

import org.apache.kafka.common.network.ConnectionMode;
import org.apache.kafka.test.TestSslUtils;
import org.apache.kafka.test.TestUtils;

import java.io.File;
import java.io.IOException;
import java.security.GeneralSecurityException;
import java.util.HashMap;
import java.util.Map;

/** The key store of a cluster with TLS, and the trust store of its clients. */
final class Certificates {
    private final Map<String, String> server = new HashMap<>();
    private final Map<String, Object> client = new HashMap<>();

    Certificates() {
        try {
            File trusted = TestUtils.tempFile("trusted", ".jks");
            new TestSslUtils.SslConfigsBuilder(ConnectionMode.SERVER).createNewTrustStore(trusted).build()
                .forEach((key, value) -> server.put(key, Cluster.text(value)));
            client.putAll(new TestSslUtils.SslConfigsBuilder(ConnectionMode.CLIENT).useExistingTrustStore(trusted).build());
        } catch (IOException | GeneralSecurityException e) {
            throw new AssertionError("certificates", e);
        }
        client.put("security.protocol", "SSL");
        client.put("ssl.endpoint.identification.algorithm", "");
    }

    Map<String, String> server() {
        return server;
    }

    Map<String, Object> client() {
        return client;
    }
}
