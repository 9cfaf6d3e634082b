import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.TransactionAbortableException;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.*;
import org.apache.kafka.streams.state.Stores;

/**
 * Copies the topic "input" in four ways until it is killed: java Copiers.java BROKERS STATE-DIRECTORY. Each way has a topic
 * and a group of the same name. The first error that a client does not recover from ends the process with 1.
 */
public class Copiers {
    static final Duration POLL = Duration.ofMillis(200);
    static String brokers;

    public static void main(String[] args) {
        brokers = args[0];
        Thread.setDefaultUncaughtExceptionHandler((thread, e) -> fail(e));
        streams("classic", args[1]);
        streams("streams", args[1]);
        new Thread(Copiers::queue).start();
        transactions();
    }

    static StreamThreadExceptionResponse fail(Throwable e) {
        e.printStackTrace();
        Runtime.getRuntime().halt(1);
        return null;
    }

    /** Counts each value behind a repartition topic, and writes it whenever its count changes: once, if all is well. */
    static void streams(String protocol, String state) {
        String name = "streams-" + protocol;
        StreamsBuilder builder = new StreamsBuilder();
        builder.stream("input", Consumed.with(Serdes.String(), Serdes.String()))
            .groupBy((key, value) -> value, Grouped.with(Serdes.String(), Serdes.String()))
            .count(Materialized.<String, Long>as(Stores.inMemoryKeyValueStore("counts")).withCachingDisabled())
            .toStream()
            .mapValues((value, count) -> count == 1 ? value : value + " was counted " + count + " times")
            .to(name, Produced.with(Serdes.String(), Serdes.String()));
        KafkaStreams streams = new KafkaStreams(builder.build(), new StreamsConfig(Map.of("bootstrap.servers", brokers, "application.id", name,
            "group.protocol", protocol, "processing.guarantee", "exactly_once_v2", "state.dir", state)));
        streams.setUncaughtExceptionHandler(Copiers::fail);
        streams.start();
    }

    /** Reads in a group of KIP-848, and commits copies and offsets together. */
    static void transactions() {
        String name = "transactions";
        var consumer = new KafkaConsumer<>(Map.of("bootstrap.servers", brokers, "group.id", name, "group.protocol", "consumer",
            "auto.offset.reset", "earliest", "enable.auto.commit", false), new StringDeserializer(), new StringDeserializer());
        var producer = new KafkaProducer<>(Map.of("bootstrap.servers", brokers, "transactional.id", name), new StringSerializer(), new StringSerializer());
        producer.initTransactions();
        consumer.subscribe(List.of("input"));
        while (true) {
            ConsumerRecords<String, String> records = consumer.poll(POLL);
            if (records.isEmpty()) continue;
            producer.beginTransaction();
            try {
                for (var record : records) producer.send(new ProducerRecord<>(name, record.value()));
                producer.sendOffsetsToTransaction(records.nextOffsets(), consumer.groupMetadata());
                producer.commitTransaction();
            } catch (CommitFailedException | TransactionAbortableException e) {
                e.printStackTrace();
                producer.abortTransaction();
                for (TopicPartition partition : records.partitions()) consumer.seek(partition, records.records(partition).get(0).offset());
            }
        }
    }

    /** Reads in a share group. Each poll accepts the records of the one before, whose copies are acknowledged by then. */
    static void queue() {
        String name = "queue";
        var consumer = new KafkaShareConsumer<>(Map.of("bootstrap.servers", brokers, "group.id", name), new StringDeserializer(), new StringDeserializer());
        var producer = new KafkaProducer<>(Map.of("bootstrap.servers", brokers), new StringSerializer(), new StringSerializer());
        consumer.subscribe(List.of("input"));
        while (true) {
            for (var record : consumer.poll(POLL)) {
                producer.send(new ProducerRecord<>(name, record.value()), (metadata, e) -> { if (e != null) fail(e); });
            }
            producer.flush();
        }
    }
}
