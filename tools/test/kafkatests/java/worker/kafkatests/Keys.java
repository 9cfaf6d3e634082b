package kafkatests;

import net.bytebuddy.ByteBuddy;
import net.bytebuddy.asm.Advice;
import net.bytebuddy.dynamic.loading.ClassReloadingStrategy;

import java.security.KeyPair;
import java.util.ArrayDeque;
import java.util.HashMap;
import java.util.Map;
import java.util.Queue;

import static net.bytebuddy.matcher.ElementMatchers.named;

/**
 * Gives the certificates of later tests the keys of earlier ones. A test with certificates wants a new key for each broker and
 * client, which takes seconds each.
 */
public final class Keys {
    /** How many keys of an algorithm there are: the parties of one test have different ones. */
    private static final int KEPT = 8;
    private static final Map<String, Queue<KeyPair>> POOLS = new HashMap<>();

    private Keys() {
    }

    static void install() throws ClassNotFoundException {
        Class<?> type = Class.forName("org.apache.kafka.test.TestSslUtils", false, Keys.class.getClassLoader());
        new ByteBuddy().redefine(type).visit(Advice.to(Making.class).on(named("generateKeyPair"))).make()
            .load(type.getClassLoader(), ClassReloadingStrategy.fromInstalledAgent());
    }

    /** Returns the key that was used longest ago, or null if there are too few yet. */
    public static synchronized KeyPair next(String algorithm) {
        Queue<KeyPair> pool = POOLS.computeIfAbsent(algorithm, a -> new ArrayDeque<>());
        return pool.size() < KEPT ? null : pool.remove();
    }

    /** Keeps a key for later. */
    public static synchronized void keep(String algorithm, KeyPair key) {
        POOLS.get(algorithm).add(key);
    }

    /** Comes around the body of the method, which runs only if there is no key for it. */
    static final class Making {
        @Advice.OnMethodEnter(skipOn = Advice.OnNonDefaultValue.class)
        static KeyPair enter(@Advice.Argument(0) String algorithm) {
            return Keys.next(algorithm);
        }

        @Advice.OnMethodExit
        static void exit(@Advice.Argument(0) String algorithm, @Advice.Enter KeyPair had, @Advice.Return(readOnly = false) KeyPair result) {
            result = had == null ? result : had; // this body becomes part of Kafka's class
            Keys.keep(algorithm, result);
        }
    }
}
