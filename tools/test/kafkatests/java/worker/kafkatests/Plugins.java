package kafkatests;

import net.bytebuddy.ByteBuddy;
import net.bytebuddy.asm.Advice;
import net.bytebuddy.dynamic.loading.ClassReloadingStrategy;

import org.apache.kafka.connect.runtime.isolation.PluginScanResult;
import org.apache.kafka.connect.runtime.isolation.PluginSource;
import org.apache.kafka.connect.runtime.isolation.ReflectionScanner;

import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;

import static net.bytebuddy.matcher.ElementMatchers.named;

/**
 * Gives later workers of Kafka Connect the plugins that the first one has found on the class path. Each of them looks through all
 * classes there, and some tests start six workers.
 */
public final class Plugins {
    private static final Map<ClassLoader, PluginScanResult> FOUND = new ConcurrentHashMap<>();

    private Plugins() {
    }

    static void install() {
        new ByteBuddy().redefine(ReflectionScanner.class).visit(Advice.to(Scanning.class).on(named("scanPlugins"))).make()
            .load(ReflectionScanner.class.getClassLoader(), ClassReloadingStrategy.fromInstalledAgent());
    }

    /** Returns what was found on the class path, or null. Plugins in folders of their own are looked for each time. */
    public static PluginScanResult found(PluginSource source) {
        return source.isolated() ? null : FOUND.get(source.loader());
    }

    /** Keeps what was found on the class path. */
    public static void keep(PluginSource source, PluginScanResult plugins) {
        if (!source.isolated()) {
            FOUND.put(source.loader(), plugins);
        }
    }

    /** Comes around the body of the method, which runs only if nothing has been found before. */
    static final class Scanning {
        @Advice.OnMethodEnter(skipOn = Advice.OnNonDefaultValue.class)
        static PluginScanResult enter(@Advice.Argument(0) PluginSource source) {
            return Plugins.found(source);
        }

        @Advice.OnMethodExit
        static void exit(@Advice.Argument(0) PluginSource source, @Advice.Enter PluginScanResult had, @Advice.Return(readOnly = false) PluginScanResult result) {
            result = had == null ? result : had; // this body becomes part of Kafka's class
            Plugins.keep(source, result);
        }
    }
}
