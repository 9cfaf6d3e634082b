package kafkatests;

import org.apache.logging.log4j.Level;
import org.apache.logging.log4j.LogManager;
import org.apache.logging.log4j.core.LogEvent;
import org.apache.logging.log4j.core.LoggerContext;
import org.apache.logging.log4j.core.appender.AbstractAppender;
import org.apache.logging.log4j.core.config.Configurator;
import org.apache.logging.log4j.core.config.Property;

import java.util.Map;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Interrupts a test that takes too long. It reads the clients' log for this, too: some clients only log that the broker
 * does not have a feature and try again, so that the test has no chance to end.
 */
final class Watch extends AbstractAppender {
    private static final long LIMIT_S = Long.getLong("kafkatests.limit");
    /** How long a test goes on after a client has missed a feature: some tests want to see just that. */
    private static final long MISSING_LIMIT_S = 5;
    private static final Pattern SIGN = Pattern.compile(
        "does not support ((CONSUMER|SHARE|STREAMS)_GROUP_\\w+)|[Tt]ransactions are not supported");

    /** Loggers from which some tests read, and the least severe messages that they look for. */
    private static final Map<String, Level> READ = Map.of("org.apache.kafka.connect", Level.WARN,
        "org.apache.kafka.clients.producer", Level.WARN, "org.apache.kafka.streams.KafkaStreams", Level.INFO);

    private final ScheduledExecutorService clock = Executors.newSingleThreadScheduledExecutor(task -> {
        Thread thread = new Thread(task, "test-limit");
        thread.setDaemon(true);
        return thread;
    });
    private Thread test;
    private Future<?> limit;
    private String missing;

    Watch() {
        super("watch", null, null, true, Property.EMPTY_ARRAY);
        start();
        LoggerContext context = (LoggerContext) LogManager.getContext(false);
        context.getConfiguration().getRootLogger().addAppender(this, Level.WARN, null);
        context.updateLoggers();
        READ.forEach(Configurator::setLevel);
    }

    /** Watches a test that begins in the current thread. */
    synchronized void begin() {
        test = Thread.currentThread();
        missing = null;
        limit = clock.schedule(test::interrupt, LIMIT_S, TimeUnit.SECONDS);
    }

    /** Ends that, and returns the feature that a client has missed, or null. */
    synchronized String end() {
        limit.cancel(false);
        test = null;
        Thread.interrupted();
        return missing;
    }

    @Override
    public synchronized void append(LogEvent event) {
        Matcher sign = SIGN.matcher(event.getMessage().getFormattedMessage() + " " + event.getThrown());
        if (test != null && missing == null && sign.find()) {
            missing = sign.group(1) != null ? sign.group(1) : "transactions";
            limit.cancel(false);
            limit = clock.schedule(test::interrupt, MISSING_LIMIT_S, TimeUnit.SECONDS);
        }
    }
}
