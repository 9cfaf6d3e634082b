package millrace;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;

/**
 * Stands before a listener and logs its clients in, who know of no login. A principal builder, which is a Java class and thus
 * nothing for Millrace, can give such clients a name.
 */
final class Relay {
    private final ServerSocket door;
    private final int target;
    private final Supplier<String> user;
    private final String password;
    private final Set<Socket> open = ConcurrentHashMap.newKeySet();

    /** Takes connections at one port of this machine and passes them on to another, as the user of that moment. */
    Relay(int port, int target, Supplier<String> user, String password) {
        try {
            door = new ServerSocket(port, 0, InetAddress.getLoopbackAddress());
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        this.target = target;
        this.user = user;
        this.password = password;
        start(this::accept);
    }

    private static void start(Runnable task) {
        Thread thread = new Thread(task, "relay");
        thread.setDaemon(true);
        thread.start();
    }

    private void accept() {
        while (!door.isClosed()) {
            try {
                Socket client = door.accept();
                start(() -> pass(client));
            } catch (IOException e) {
                return; // closed
            }
        }
    }

    private void pass(Socket client) {
        try (client; Socket broker = new Socket(InetAddress.getLoopbackAddress(), target)) {
            open.add(client);
            client.setTcpNoDelay(true);
            broker.setTcpNoDelay(true);
            Logins.login(broker, user.get(), password);
            start(() -> copy(broker, client));
            copy(client, broker);
        } catch (IOException e) {
            // the broker is down: its client sees the end of the connection
        } finally {
            open.remove(client);
        }
    }

    /** Copies until one side ends, and then ends the other. */
    private static void copy(Socket from, Socket to) {
        try (from; to) {
            InputStream in = from.getInputStream();
            OutputStream out = to.getOutputStream();
            byte[] buffer = new byte[64 << 10];
            for (int n = in.read(buffer); n >= 0; n = in.read(buffer)) {
                out.write(buffer, 0, n);
            }
        } catch (IOException e) {
            // the same as the end
        }
    }

    void close() {
        try {
            door.close();
            for (Socket client : open) {
                client.close();
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
