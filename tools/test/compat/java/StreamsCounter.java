import java.util.Map;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.kstream.*;

/**
 * Counts the records of "streams-in" in RocksDB, behind a repartition topic, and writes each count to "streams-out", until its
 * input is closed: java StreamsCounter.java BROKERS STATE-DIRECTORY.
 */
public class StreamsCounter {
    public static void main(String[] args) throws Exception {
        StreamsBuilder builder = new StreamsBuilder();
        builder.stream("streams-in", Consumed.with(Serdes.String(), Serdes.String()))
            .groupBy((key, value) -> value, Grouped.with(Serdes.String(), Serdes.String()))
            .count()
            .toStream()
            .mapValues(count -> count.toString())
            .to("streams-out", Produced.with(Serdes.String(), Serdes.String()));
        KafkaStreams streams = new KafkaStreams(builder.build(), new StreamsConfig(Map.of("bootstrap.servers", args[0], "application.id", "streams",
            "processing.guarantee", "exactly_once_v2", "state.dir", args[1], "statestore.cache.max.bytes", 0,
            "session.timeout.ms", 10000, "transaction.timeout.ms", 60000)));
        streams.setUncaughtExceptionHandler(e -> {
            e.printStackTrace();
            Runtime.getRuntime().halt(1);
            return null;
        });
        streams.start();
        System.in.readAllBytes();
        streams.close();
    }
}
