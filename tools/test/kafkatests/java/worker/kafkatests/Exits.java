package kafkatests;

import net.bytebuddy.ByteBuddy;
import net.bytebuddy.asm.Advice;
import net.bytebuddy.dynamic.loading.ClassReloadingStrategy;

import org.apache.kafka.common.utils.internals.Exit;

import static net.bytebuddy.matcher.ElementMatchers.named;

/** Keeps Kafka's commands, which end their JVM when something is wrong, from ending this one: the test fails instead. */
public final class Exits {
    private Exits() {
    }

    static void install() {
        new ByteBuddy().redefine(Exit.class)
            .visit(Advice.to(Resetting.class).on(named("resetExitProcedure").or(named("resetHaltProcedure")))).make()
            .load(Exit.class.getClassLoader(), ClassReloadingStrategy.fromInstalledAgent());
        refuse();
    }

    /** Makes each exit an exception, until a test sets a procedure of its own. */
    public static void refuse() {
        Exit.setExitProcedure(Exits::refuse);
        Exit.setHaltProcedure(Exits::refuse);
    }

    private static void refuse(int status, String message) {
        throw new IllegalStateException("the command ends with " + status + (message == null ? "" : ": " + message));
    }

    /** Comes after the methods that set the real procedures again. */
    static final class Resetting {
        @Advice.OnMethodExit
        static void exit() {
            Exits.refuse(); // this body becomes part of Kafka's class
        }
    }
}
