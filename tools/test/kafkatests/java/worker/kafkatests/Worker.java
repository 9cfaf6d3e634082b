package kafkatests;

import org.junit.platform.commons.annotation.Testable;
import org.junit.platform.commons.support.AnnotationSupport;
import org.junit.platform.commons.support.HierarchyTraversalMode;
import org.junit.platform.commons.support.ReflectionSupport;
import org.junit.platform.engine.DiscoverySelector;
import org.junit.platform.engine.FilterResult;
import org.junit.platform.engine.TestSource;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.Launcher;
import org.junit.platform.launcher.LauncherDiscoveryRequest;
import org.junit.platform.launcher.PostDiscoveryFilter;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;

import java.io.BufferedReader;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.lang.reflect.Method;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Set;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.stream.Collectors;

/**
 * Runs test classes one after the other in this JVM. Each line of standard input is an order: the folder for the class's
 * logs, the class, and the methods to run, separated by tabs (no methods: all of them; "#1" behind the only one: its first
 * invocation alone). Results go to the file that the first argument names, as {@link Results} describes them, with a
 * line "done" after each order.
 *
 * <p>When standard input ends, whether orderly or because the runner died, this process ends its brokers and itself.
 */
public final class Worker {
    private static final String FIRST_ONLY = "#1";

    private Worker() {
    }

    public static void main(String[] args) throws Exception {
        PrintStream results = new PrintStream(new FileOutputStream(args[0]), true, StandardCharsets.UTF_8);
        BlockingQueue<String> orders = new LinkedBlockingQueue<>();
        Thread reader = new Thread(() -> read(orders), "orders");
        reader.setDaemon(true);
        reader.start();
        Patience.install();
        Fence.install();
        Exits.install();
        Keys.install();
        Plugins.install();
        if (!Boolean.getBoolean("kafkatests.kafka")) {
            Insides.install();
            Class.forName("millrace.Harness").getMethod("install").invoke(null);
        }
        Launcher launcher = LauncherFactory.create();
        while (true) {
            String[] order = orders.take().split("\t");
            Path logs = Files.createDirectories(Path.of(order[0]));
            System.setProperty("kafkatests.logs", logs.toString());
            System.out.println("=== " + order[1]);
            launcher.execute(request(order), new Results(results, order[1], logs.resolve("traces.txt")));
            results.println("done");
        }
    }

    private static void read(BlockingQueue<String> orders) {
        try (BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8))) {
            in.lines().forEach(orders::add);
        } catch (IOException e) {
            e.printStackTrace();
        } finally {
            ProcessHandle.current().descendants().forEach(ProcessHandle::destroyForcibly);
            Runtime.getRuntime().halt(0);
        }
    }

    private static LauncherDiscoveryRequest request(String[] order) throws ClassNotFoundException {
        LauncherDiscoveryRequestBuilder request = LauncherDiscoveryRequestBuilder.request()
            .configurationParameter("junit.jupiter.execution.timeout.mode", "disabled"); // Results has a longer limit
        if (order.length == 3 && order[2].endsWith(FIRST_ONLY)) {
            return request.selectors(firstInvocation(order[1], order[2].replace(FIRST_ONLY, ""))).build();
        }
        request.selectors(DiscoverySelectors.selectClass(order[1]));
        if (order.length > 2) {
            Set<String> methods = Arrays.stream(order, 2, order.length).map(name -> name.replace(FIRST_ONLY, "")).collect(Collectors.toSet());
            request.filters((PostDiscoveryFilter) test -> FilterResult.includedIf(test.getSource().filter(s -> chosen(s, methods)).isPresent()));
        }
        return request.build();
    }

    private static DiscoverySelector firstInvocation(String className, String name) throws ClassNotFoundException {
        Class<?> tests = Class.forName(className, false, Worker.class.getClassLoader());
        Method method = ReflectionSupport.findMethods(tests, m -> m.getName().equals(name) && AnnotationSupport.isAnnotated(m, Testable.class),
            HierarchyTraversalMode.BOTTOM_UP).get(0);
        return DiscoverySelectors.selectIteration(DiscoverySelectors.selectMethod(tests, method), 0);
    }

    private static boolean chosen(TestSource source, Set<String> methods) {
        return !(source instanceof MethodSource method) || methods.contains(method.getMethodName());
    }
}
