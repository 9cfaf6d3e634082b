package kafkatests;

import net.bytebuddy.ByteBuddy;
import net.bytebuddy.asm.Advice;
import net.bytebuddy.dynamic.loading.ClassReloadingStrategy;

import java.net.ConnectException;
import java.net.InetSocketAddress;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

import static net.bytebuddy.matcher.ElementMatchers.named;

/**
 * Lets Kafka's clients in this JVM connect to nothing but the brokers that its tests have started. Some tests name a fixed
 * port where they expect that nothing listens; on this machine something may. They see a refused connection.
 */
public final class Fence {
    private static final Set<Integer> OPEN = ConcurrentHashMap.newKeySet();
    /** Kafka's own brokers inside the JVM take ports that the system chooses. */
    private static final boolean CHOSEN_BY_SYSTEM = Boolean.getBoolean("kafkatests.kafka");
    private static final int FIRST_CHOSEN = 32768;
    private static final int LAST_CHOSEN = 60999;

    private Fence() {
    }

    /** Changes the method through which each client connects. */
    static void install() throws ClassNotFoundException {
        Class<?> selector = Class.forName("org.apache.kafka.common.network.Selector", false, Fence.class.getClassLoader());
        new ByteBuddy().redefine(selector).visit(Advice.to(Connecting.class).on(named("doConnect"))).make()
            .load(selector.getClassLoader(), ClassReloadingStrategy.fromInstalledAgent());
    }

    /** Allows connections to a port of a broker that is about to start. */
    public static void open(int port) {
        OPEN.add(port);
    }

    /** Ends that. */
    public static void close(int port) {
        OPEN.remove(port);
    }

    /** Fails as a closed port does, unless a broker of this JVM's tests has the address. */
    public static void check(InetSocketAddress address) throws ConnectException {
        int port = address.getPort();
        boolean ours = OPEN.contains(port) || CHOSEN_BY_SYSTEM && port >= FIRST_CHOSEN && port <= LAST_CHOSEN;
        if (!ours || address.getAddress() == null || !address.getAddress().isLoopbackAddress()) {
            throw new ConnectException("Connection refused: no broker of this test is at " + address);
        }
    }

    /** Comes before the body of the method. */
    static final class Connecting {
        @Advice.OnMethodEnter
        static void enter(@Advice.Argument(1) InetSocketAddress address) throws ConnectException {
            Fence.check(address); // this body becomes part of Kafka's class
        }
    }
}
