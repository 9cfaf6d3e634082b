package kafkatests;

import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.support.descriptor.ClassSource;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestIdentifier;

import java.io.IOException;
import java.io.PrintStream;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.Locale;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Writes a line for each test as it begins ("start") and as it ends: outcome, test, seconds, reason, separated by tabs.
 * Outcomes: pass, fail, internals (needs Kafka's own objects), missing (needs a feature that Millrace does not have), off
 * (disabled by Kafka). A method that runs several times has its invocations numbered: testFoo, testFoo#2, testFoo#3.
 */
final class Results implements TestExecutionListener {
    private static final Pattern SKIP = Pattern.compile("TestAbortedException: (TWIN|INTERNALS|MISSING|DIFFERS) ?([^\n]*)");
    /** What clients say when the broker has no such feature, and which outcome that is. */
    private static final Map<Pattern, String> SIGNS = signs();

    private static final Watch WATCH = new Watch();

    private final PrintStream out;
    private final Path traces;
    private final String type;
    private final Map<String, Long> began = new HashMap<>();
    private final Map<String, Integer> invocations = new HashMap<>();

    /** Writes the results of a test class, and the stack traces of its failures. */
    Results(PrintStream out, String type, Path traces) {
        this.out = out;
        this.type = type;
        this.traces = traces;
    }

    private static Map<Pattern, String> signs() {
        Map<Pattern, String> all = new LinkedHashMap<>();
        all.put(Pattern.compile("cannot be cast to class kafka\\.server|Unable to find metric|MemoryPool.availableMemory"), "internals");
        all.put(Pattern.compile("for feature ((metadata|[a-z.]+)\\.version)|FinalizedVersionRange.*is null"), "differs");
        all.put(Pattern.compile("does not support (CONSUMER_GROUP_|STREAMS_GROUP_|SHARE_|[A-Z_]*QUOTAS|[A-Z_]*SCRAM\\w*|[A-Z_]*TELEMETRY\\w*|"
            + "[A-Z_]*TOKEN|ADD_\\w*TXN|END_TXN|TXN_\\w+)|does not support the (new CONSUMER|STREAMS|SHARE) (group )?protocol"), "missing");
        all.put(Pattern.compile("EOFException[\\s\\S]*?(consumerGroupHeartbeat|streamsGroupHeartbeat|shareGroupHeartbeat|WithNewProtocol|"
            + "initProducerId|addOffsetsToTxn)"), "missing");
        all.put(Pattern.compile("[Tt]ransactions are not supported"), "missing");
        all.put(Pattern.compile("Unsupported resource type: (GROUP_CONFIG|CLIENT_METRICS)"), "missing");
        return all;
    }

    @Override
    public void executionStarted(TestIdentifier test) {
        began.put(test.getUniqueId(), System.nanoTime());
        if (test.isTest()) {
            write("start", numbered(test), 0, "");
            WATCH.begin();
        }
    }

    @Override
    public void executionSkipped(TestIdentifier test, String reason) {
        write("off", name(test), 0, reason);
    }

    @Override
    public void executionFinished(TestIdentifier test, TestExecutionResult result) {
        String missed = test.isTest() ? WATCH.end() : null;
        Throwable error = result.getThrowable().orElse(null);
        if (!test.isTest() && error == null) {
            return;
        }
        double seconds = (System.nanoTime() - began.getOrDefault(test.getUniqueId(), System.nanoTime())) / 1e9;
        String outcome = "pass";
        String reason = "";
        if (error != null) {
            String trace = trace(error);
            Matcher skip = SKIP.matcher(trace);
            if (skip.find()) {
                if (skip.group(1).equals("TWIN")) {
                    return;
                }
                outcome = skip.group(1).toLowerCase(Locale.ROOT);
                reason = skip.group(2);
            } else if (result.getStatus() == TestExecutionResult.Status.ABORTED) {
                outcome = "off";
                reason = first(error);
            } else if (missed != null) {
                outcome = "missing";
                reason = missed;
            } else {
                outcome = "fail";
                reason = first(error);
                for (Map.Entry<Pattern, String> sign : SIGNS.entrySet()) {
                    Matcher found = sign.getKey().matcher(trace);
                    if (found.find()) {
                        outcome = sign.getValue();
                        reason = found.groupCount() > 0 && found.group(1) != null ? found.group(1) : found.group();
                        break;
                    }
                }
            }
            keep("=== " + numbered(test) + ": " + test.getDisplayName() + "\n" + trace + "\n");
        }
        String name = numbered(test);
        invocations.merge(name(test), 1, Integer::sum);
        write(outcome, name, seconds, reason);
    }

    private static String trace(Throwable error) {
        StringWriter text = new StringWriter();
        error.printStackTrace(new PrintWriter(text));
        return text.toString();
    }

    /** The first lines of an error and its causes. */
    private static String first(Throwable error) {
        StringBuilder all = new StringBuilder();
        for (Throwable e = error; e != null && all.length() < 600; e = e.getCause()) {
            all.append(all.isEmpty() ? "" : " <- ").append(e.toString().lines().limit(2).reduce((a, b) -> a + " " + b).orElse(""));
        }
        return all.toString();
    }

    /** CLASS.METHOD, or CLASS alone for what fails before or after all of its tests. */
    private String name(TestIdentifier test) {
        return test.getSource().map(s -> s instanceof MethodSource m ? m.getClassName() + "." + m.getMethodName()
            : s instanceof ClassSource c ? c.getClassName() : s.toString()).orElse(type);
    }

    private String numbered(TestIdentifier test) {
        String name = name(test);
        int number = invocations.getOrDefault(name, 0) + 1;
        return number == 1 ? name : name + "#" + number;
    }

    private void write(String outcome, String test, double seconds, String reason) {
        out.println(String.join("\t", outcome, test, String.format(Locale.ROOT, "%.1f", seconds), reason.replaceAll("\\s+", " ")));
    }

    private void keep(String text) {
        try {
            Files.writeString(traces, text, StandardOpenOption.CREATE, StandardOpenOption.APPEND);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
