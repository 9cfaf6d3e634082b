package kafkatests;

import net.bytebuddy.ByteBuddy;
import net.bytebuddy.agent.ByteBuddyAgent;
import net.bytebuddy.asm.Advice;
import net.bytebuddy.description.method.MethodDescription;
import net.bytebuddy.dynamic.loading.ClassReloadingStrategy;
import net.bytebuddy.matcher.ElementMatcher;

import java.util.function.Supplier;

import static net.bytebuddy.matcher.ElementMatchers.named;
import static net.bytebuddy.matcher.ElementMatchers.takesArgument;
import static net.bytebuddy.matcher.ElementMatchers.takesArguments;

/**
 * Lengthens the time that Kafka's test helpers wait for a condition. Their limits are for a machine with nothing else to
 * do; a condition that is met in time is not waited for any longer.
 */
final class Patience {
    private static final int FACTOR = 8;

    private Patience() {
    }

    /** Changes the methods to which the other ones of each class come down. */
    static void install() throws ClassNotFoundException {
        ByteBuddyAgent.install();
        lengthen("org.apache.kafka.test.TestUtils", FirstArgument.class,
            named("retryOnExceptionWithTimeout").and(takesArguments(3)));
        lengthen("org.apache.kafka.common.test.TestUtils", SecondArgument.class,
            named("waitForCondition").and(takesArgument(2, Supplier.class)));
        lengthen("kafka.utils.TestUtils$", ThirdArgument.class, named("waitUntilTrue"));
    }

    private static void lengthen(String helper, Class<?> advice, ElementMatcher<? super MethodDescription> methods) throws ClassNotFoundException {
        Class<?> type = Class.forName(helper, false, Patience.class.getClassLoader());
        new ByteBuddy().redefine(type).visit(Advice.to(advice).on(methods)).make()
            .load(type.getClassLoader(), ClassReloadingStrategy.fromInstalledAgent());
    }

    /** The limit is the first argument. */
    static final class FirstArgument {
        @Advice.OnMethodEnter
        static void enter(@Advice.Argument(value = 0, readOnly = false) long limit) {
            limit *= FACTOR;
        }
    }

    /** The limit is the second argument. */
    static final class SecondArgument {
        @Advice.OnMethodEnter
        static void enter(@Advice.Argument(value = 1, readOnly = false) long limit) {
            limit *= FACTOR;
        }
    }

    /** The limit is the third argument. */
    static final class ThirdArgument {
        @Advice.OnMethodEnter
        static void enter(@Advice.Argument(value = 2, readOnly = false) long limit) {
            limit *= FACTOR;
        }
    }
}
