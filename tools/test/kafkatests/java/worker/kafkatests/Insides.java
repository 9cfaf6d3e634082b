package kafkatests;

import net.bytebuddy.ByteBuddy;
import net.bytebuddy.asm.Advice;
import net.bytebuddy.dynamic.loading.ClassReloadingStrategy;

import static net.bytebuddy.matcher.ElementMatchers.named;

/**
 * Leaves out two steps of Kafka's tests. Many of share groups wait at their end until the internal topic __share_group_state has
 * records; Millrace keeps that state elsewhere. Others fail at their beginning if an earlier class has left a client's thread
 * behind, and here classes share a JVM.
 */
final class Insides {
    private static final String SHARE_TESTS = "org.apache.kafka.clients.consumer.ShareConsumerTest";

    private Insides() {
    }

    static void install() throws ClassNotFoundException {
        if (ClassLoader.getSystemResource(SHARE_TESTS.replace('.', '/') + ".class") != null) { // not every release has the suite
            leaveOut(SHARE_TESTS, "verifyShareGroupStateTopicRecordsProduced");
        }
        leaveOut("kafka.server.QuorumTestHarness$", "verifyNoUnexpectedThreads");
    }

    private static void leaveOut(String tests, String step) throws ClassNotFoundException {
        Class<?> type = Class.forName(tests, false, Insides.class.getClassLoader());
        new ByteBuddy().redefine(type).visit(Advice.to(LeftOut.class).on(named(step))).make()
            .load(type.getClassLoader(), ClassReloadingStrategy.fromInstalledAgent());
    }

    /** Comes before the body of the method, which does not run. */
    static final class LeftOut {
        @Advice.OnMethodEnter(skipOn = Advice.OnNonDefaultValue.class)
        static boolean enter() {
            return true;
        }
    }
}
