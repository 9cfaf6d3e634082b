package millrace;

import org.opentest4j.TestAbortedException;

/** Reasons to end a test early. The runner tells them apart by the first word of the message. */
public final class Skip {
    private Skip() {
    }

    /** The test needs a feature that Millrace does not have. */
    public static TestAbortedException missing(String feature) {
        return new TestAbortedException("MISSING " + feature);
    }

    /** The test needs something that Millrace leaves out on purpose. */
    public static TestAbortedException differs(String why) {
        return new TestAbortedException("DIFFERS " + why);
    }

    /** The test reaches into objects that only Kafka's own broker has. */
    public static TestAbortedException internals(String what) {
        return new TestAbortedException("INTERNALS " + what);
    }

    /** Kafka's tests have controllers apart from the brokers, and go on when most brokers are stopped. */
    public static TestAbortedException noQuorum() {
        return internals("controllers apart from the brokers: most voters were down");
    }

    /** The same test runs under another name. */
    public static TestAbortedException twin() {
        return new TestAbortedException("TWIN");
    }
}
