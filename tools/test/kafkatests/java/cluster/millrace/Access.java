package millrace;

import java.io.IOException;
import java.net.Socket;
import java.util.Map;

/** The listeners of a cluster's nodes, and how the stand-ins log in to the first one. */
public interface Access {
    /** How many ports each node needs for its listeners in addition to its first three. */
    default int ports() {
        return 0;
    }

    /** Adds the listeners to the settings of a node that is about to start. */
    void complete(Map<String, String> settings, Server node);

    /** Logs in to a node's first port, as a user who may do everything. */
    void login(Socket socket) throws IOException;

    /** What a client needs to do the same. */
    Map<String, Object> client();

    /** Ends what belongs to the listeners in this JVM. */
    default void close() {
    }
}
